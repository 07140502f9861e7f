// Runs the commands with kafka-go, whose pool sends each request on any idle connection. It has only the requests of
// transactions, so its records are not transactional.
package main

import (
	"context"
	"errors"
	"time"

	"clients/commands"

	"github.com/segmentio/kafka-go"
)

const otherPoolUsers = 4

var ctx = context.Background()

type application struct {
	name       string
	servers    []string
	client     *kafka.Client
	producer   *kafka.ProducerSession
	group      *kafka.ConsumerGroup
	generation *kafka.Generation
	stop       context.CancelFunc
}

// retry repeats a request while the broker responds with a retriable error, which kafka-go leaves to applications.
func retry[Response any](send func() (Response, error), errorOf func(Response) error) (err error) {
	for range 200 {
		var response Response
		if response, err = send(); err == nil {
			err = errorOf(response)
		}
		code, isCode := errors.AsType[kafka.Error](err)
		if !isCode || !code.Temporary() && code != kafka.ConcurrentTransactions {
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	return err
}

func connect(servers []string, name string) (commands.Application, error) {
	client := &kafka.Client{Addr: kafka.TCP(servers...), Transport: &kafka.Transport{}}
	running, stop := context.WithCancel(ctx)
	ends := map[string][]kafka.OffsetRequest{name: {kafka.LastOffsetOf(0), kafka.LastOffsetOf(1)}}
	for range otherPoolUsers {
		go func() {
			for running.Err() == nil {
				// Only the use of the pool matters.
				_, _ = client.ListOffsets(running, &kafka.ListOffsetsRequest{Topics: ends})
				time.Sleep(5 * time.Millisecond)
			}
		}()
	}
	return &application{name: name, servers: servers, client: client, stop: stop}, nil
}

func (app *application) Init() error {
	request := kafka.InitProducerIDRequest{
		TransactionalID: app.name, TransactionTimeoutMs: 60000, ProducerID: -1, ProducerEpoch: -1,
	}
	return retry(
		func() (*kafka.InitProducerIDResponse, error) { return app.client.InitProducerID(ctx, &request) },
		func(response *kafka.InitProducerIDResponse) error {
			app.producer = response.Producer
			return response.Error
		},
	)
}

func (app *application) Join() (err error) {
	config := kafka.ConsumerGroupConfig{ID: app.name, Brokers: app.servers, Topics: []string{commands.Input}}
	if app.group, err = kafka.NewConsumerGroup(config); err == nil {
		app.generation, err = app.group.Next(ctx)
	}
	return err
}

func (app *application) CommitOffset(offset int64) error {
	request := kafka.OffsetCommitRequest{
		GroupID: app.name, GenerationID: -1, Topics: map[string][]kafka.OffsetCommit{commands.Input: {{Offset: offset}}},
	}
	if app.generation != nil {
		request.GenerationID, request.MemberID = int(app.generation.ID), app.generation.MemberID
	}
	return retry(
		func() (*kafka.OffsetCommitResponse, error) { return app.client.OffsetCommit(ctx, &request) },
		func(response *kafka.OffsetCommitResponse) error { return response.Topics[commands.Input][0].Error },
	)
}

func (app *application) Begin() error { return nil }

func (app *application) Send(partition int32, value string) error {
	added := kafka.AddPartitionsToTxnRequest{
		TransactionalID: app.name, ProducerID: app.producer.ProducerID, ProducerEpoch: app.producer.ProducerEpoch,
		Topics: map[string][]kafka.AddPartitionToTxn{app.name: {{Partition: int(partition)}}},
	}
	err := retry(
		func() (*kafka.AddPartitionsToTxnResponse, error) { return app.client.AddPartitionsToTxn(ctx, &added) },
		func(response *kafka.AddPartitionsToTxnResponse) error { return response.Topics[app.name][0].Error },
	)
	if err != nil {
		return err
	}
	produce := func() (*kafka.ProduceResponse, error) {
		records := kafka.NewRecordReader(kafka.Record{Value: kafka.NewBytes([]byte(value))})
		return app.client.Produce(ctx, &kafka.ProduceRequest{
			Topic: app.name, Partition: int(partition), RequiredAcks: kafka.RequireAll, Records: records,
		})
	}
	return retry(produce, func(response *kafka.ProduceResponse) error { return response.Error })
}

func (app *application) SendOffset(offset int64) error {
	added := kafka.AddOffsetsToTxnRequest{
		TransactionalID: app.name, ProducerID: app.producer.ProducerID, ProducerEpoch: app.producer.ProducerEpoch,
		GroupID: app.name,
	}
	err := retry(
		func() (*kafka.AddOffsetsToTxnResponse, error) { return app.client.AddOffsetsToTxn(ctx, &added) },
		func(response *kafka.AddOffsetsToTxnResponse) error { return response.Error },
	)
	if err != nil {
		return err
	}
	commit := kafka.TxnOffsetCommitRequest{
		TransactionalID: app.name, ProducerID: app.producer.ProducerID, ProducerEpoch: app.producer.ProducerEpoch,
		GroupID: app.name, GenerationID: -1, Topics: map[string][]kafka.TxnOffsetCommit{commands.Input: {{Offset: offset}}},
	}
	return retry(
		func() (*kafka.TxnOffsetCommitResponse, error) { return app.client.TxnOffsetCommit(ctx, &commit) },
		func(response *kafka.TxnOffsetCommitResponse) error { return response.Topics[commands.Input][0].Error },
	)
}

func (app *application) end(commits bool) error {
	request := kafka.EndTxnRequest{
		TransactionalID: app.name, ProducerID: app.producer.ProducerID, ProducerEpoch: app.producer.ProducerEpoch,
		Committed: commits,
	}
	return retry(
		func() (*kafka.EndTxnResponse, error) { return app.client.EndTxn(ctx, &request) },
		func(response *kafka.EndTxnResponse) error { return response.Error },
	)
}

func (app *application) Commit() error { return app.end(true) }

func (app *application) Abort() error { return app.end(false) }

func (app *application) Close() error {
	app.stop()
	return app.group.Close()
}

func main() { commands.Serve(connect) }
