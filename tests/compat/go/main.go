// Registers schemas of all three formats with franz-go, writes a record with each, and reads them
// with what another node says of their ids: BOOTSTRAP URL URL.
//
// franz-go frames records and leaves their payloads to other libraries. Here they are literals,
// which the broker decodes.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const item = `syntax = "proto3"; message Item { string name = 1; }`

var cases = []struct {
	topic   string
	schema  sr.Schema
	index   []int
	payload string
}{
	{"avro", sr.Schema{Schema: `{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}]}`}, nil, "\x06tea"},
	{"json", sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","required":["item"]}`}, nil, `{"item":"tea"}`},
	{"protobuf", sr.Schema{
		Type:       sr.TypeProtobuf,
		Schema:     `syntax = "proto3"; import "item.proto"; message First {} message Order { Item item = 1; }`,
		References: []sr.SchemaReference{{Name: "item.proto", Subject: "shop/item", Version: 1}},
	}, []int{1}, "\x0a\x05\x0a\x03tea"},
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	// The default client gives up after 5 s, which a busy machine can need.
	patient := sr.HTTPClient(http.DefaultClient)
	writing, reading := must(sr.NewClient(sr.URLs(os.Args[2]), patient)), must(sr.NewClient(sr.URLs(os.Args[3]), patient))
	kafka := must(kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumeTopics("avro", "json", "protobuf"), kgo.FetchMaxWait(100*time.Millisecond)))
	defer kafka.Close()

	var header sr.ConfluentHeader
	must(writing.CreateSchema(ctx, "shop/item", sr.Schema{Type: sr.TypeProtobuf, Schema: item}))
	for _, it := range cases {
		registered := must(writing.CreateSchema(ctx, it.topic+"-value", it.schema))
		value := append(must(header.AppendEncode(nil, registered.ID, it.index)), it.payload...)
		check(kafka.ProduceSync(ctx, &kgo.Record{Topic: it.topic, Value: value}).FirstErr())

		fetched := kafka.PollRecords(ctx, 1)
		check(fetched.Err())
		id, payload, err := header.DecodeID(fetched.Records()[0].Value)
		check(err)
		schema := must(reading.SchemaByID(ctx, id))
		var index []int
		if schema.Type == sr.TypeProtobuf {
			index, payload, err = header.DecodeIndex(payload, 0)
			check(err)
		}
		found := must(reading.LookupSchema(ctx, it.topic+"-value", schema))
		fmt.Printf("%d %v %v %v %q\n", found.ID, schema.Type, schema.References, index, payload)
	}

	var refusal *sr.ResponseError
	if _, err := reading.CreateSchema(ctx, "avro-value", sr.Schema{Schema: `"int"`}); errors.As(err, &refusal) {
		fmt.Println(refusal.ErrorCode)
	}
}
