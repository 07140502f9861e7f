// Runs the commands with franz-go.
package main

import (
	"context"
	"errors"
	"os"

	"clients/commands"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var ctx = context.Background()

type application struct {
	name    string
	session *kgo.GroupTransactSession
}

func connect(servers []string, name string) (commands.Application, error) {
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(servers...),
		kgo.TransactionalID(name),
		kgo.DefaultProduceTopic(name),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumerGroup(name),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil)),
	)
	if err != nil {
		return nil, err
	}
	// This request goes to every broker.
	_, err = kmsg.NewPtrListGroupsRequest().RequestWith(ctx, session.Client())
	return application{name, session}, err
}

func (app application) Init() error {
	_, _, err := app.session.Client().ProducerID(ctx)
	return err
}

func (app application) Join() error {
	app.session.Client().AddConsumeTopics(commands.Input)
	// The first record shows that the consumer has joined its group.
	return app.session.PollRecords(ctx, 1).Err()
}

func (app application) commitFromOutside(offset int64) error {
	partition := kmsg.NewOffsetCommitRequestTopicPartition()
	partition.Offset = offset
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = app.name
	request.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: commands.Input, Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition}},
	}
	response, err := request.RequestWith(ctx, app.session.Client())
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func inputAt(offset int64) map[string]map[int32]kgo.EpochOffset {
	return map[string]map[int32]kgo.EpochOffset{commands.Input: {0: {Epoch: -1, Offset: offset}}}
}

func (app application) CommitOffset(offset int64) (result error) {
	if member, _ := app.session.Client().GroupMetadata(); member == "" {
		return app.commitFromOutside(offset)
	}
	onDone := func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
		if result = err; err == nil {
			result = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		}
	}
	app.session.Client().CommitOffsetsSync(ctx, inputAt(offset), onDone)
	return result
}

func (app application) Begin() error { return app.session.Begin() }

func (app application) Send(partition int32, value string) error {
	return app.session.ProduceSync(ctx, &kgo.Record{Partition: partition, Value: []byte(value)}).FirstErr()
}

// SendOffset consumes the record before the offset, because a session commits the consumer's position in Commit.
func (app application) SendOffset(offset int64) error {
	app.session.Client().SetOffsets(inputAt(offset - 1))
	return app.session.PollRecords(ctx, 1).Err()
}

func (app application) Commit() error {
	committed, err := app.session.End(ctx, kgo.TryCommit)
	if err == nil && !committed {
		return errors.New("the session aborted the transaction")
	}
	return err
}

func (app application) Abort() error {
	_, err := app.session.End(ctx, kgo.TryAbort)
	return err
}

func (app application) Close() error {
	app.session.Close()
	return nil
}

func main() { commands.Serve(connect) }
