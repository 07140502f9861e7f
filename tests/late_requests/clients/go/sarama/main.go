// Runs the commands with Sarama. Unlike the other clients, it commits offsets from outside the group,
// and joins another group.
package main

import (
	"context"
	"errors"
	"log"
	"os"

	"clients/commands"

	"github.com/IBM/sarama"
)

type application struct {
	name      string
	standby   sarama.Client
	producer  sarama.SyncProducer
	group     sarama.ConsumerGroup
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

func connect(servers []string, name string) (commands.Application, error) {
	app := &application{name: name}
	var err error
	if app.standby, err = sarama.NewClient(servers, producerConfig(name)); err != nil {
		return nil, err
	}
	if _, err = app.standby.TransactionCoordinator(name); err != nil {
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

func (app *application) Init() (err error) {
	app.producer, err = sarama.NewSyncProducerFromClient(app.standby)
	return err
}

// member reports that it has joined, and consumes nothing.
type member chan error

func (joined member) Setup(sarama.ConsumerGroupSession) error {
	joined <- nil
	return nil
}

func (member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (member) ConsumeClaim(session sarama.ConsumerGroupSession, _ sarama.ConsumerGroupClaim) error {
	<-session.Context().Done()
	return nil
}

func (app *application) Join() (err error) {
	if app.group, err = sarama.NewConsumerGroupFromClient(app.name+"-members", app.client); err != nil {
		return err
	}
	joined := make(member, 2)
	go func() { joined <- app.group.Consume(context.Background(), []string{commands.Input}, joined) }()
	return <-joined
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
	left := app.group.Close()
	// Sarama does not look for a coordinator that has moved.
	if errors.Is(left, sarama.ErrNotCoordinatorForConsumer) {
		left = nil
	}
	return errors.Join(left, app.offsets.Close(), app.client.Close(), app.producer.Close(), app.standby.Close())
}

func main() {
	sarama.Logger = log.New(os.Stderr, "sarama ", log.Lmicroseconds)
	commands.Serve(connect)
}
