// Runs the commands with Sarama. Unlike the other clients, it commits offsets without joining the group.
package main

import (
	"errors"
	"log"
	"os"

	"clients/commands"

	"github.com/IBM/sarama"
)

type application struct {
	name      string
	producer  sarama.SyncProducer
	client    sarama.Client
	offsets   sarama.OffsetManager
	partition sarama.PartitionOffsetManager
}

// producerConfig changes only what transactions, a SyncProducer and explicit partitions require.
func producerConfig(transactionalID string) *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Transaction.ID = transactionalID
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Net.MaxOpenRequests = 1
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	return config
}

func open(servers []string, name string) (commands.Application, error) {
	app := &application{name: name}
	var err error
	if app.producer, err = sarama.NewSyncProducer(servers, producerConfig(name)); err != nil {
		return nil, err
	}
	if app.client, err = sarama.NewClient(servers, sarama.NewConfig()); err != nil {
		return nil, err
	}
	if app.offsets, err = sarama.NewOffsetManagerFromClient(name, app.client); err != nil {
		return nil, err
	}
	app.partition, err = app.offsets.ManagePartition(commands.Input, 0)
	return app, err
}

// CommitOffset cannot report a failure. Sarama repeats a failed commit in the background.
func (app *application) CommitOffset(offset int64) error {
	if current, _ := app.partition.NextOffset(); offset < current {
		app.partition.ResetOffset(offset, "")
	} else {
		app.partition.MarkOffset(offset, "")
	}
	app.offsets.Commit()
	return nil
}

func (app *application) Begin() error { return app.producer.BeginTxn() }

func (app *application) Send(partition int32, value string) error {
	message := sarama.ProducerMessage{Topic: app.name, Partition: partition, Value: sarama.StringEncoder(value)}
	_, _, err := app.producer.SendMessage(&message)
	return err
}

// SendOffset only records the offset. Sarama sends it in Commit.
func (app *application) SendOffset(offset int64) error {
	offsets := map[string][]*sarama.PartitionOffsetMetadata{commands.Input: {{Offset: offset, LeaderEpoch: -1}}}
	return app.producer.AddOffsetsToTxn(offsets, app.name)
}

func (app *application) Commit() error { return app.producer.CommitTxn() }

func (app *application) Abort() error { return app.producer.AbortTxn() }

func (app *application) Close() error {
	app.partition.AsyncClose()
	return errors.Join(app.offsets.Close(), app.client.Close(), app.producer.Close())
}

func main() {
	sarama.Logger = log.New(os.Stderr, "sarama ", log.Lmicroseconds)
	commands.Serve(open)
}
