// Reads cases as JSON. In each it writes a record and reads it in a group with franz-go, and prints
// "ok" or the error.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

type testCase struct {
	Name, Servers, Topic, Bearer string
	Settings                     map[string]string
	IsDelegationToken            bool `json:"is_delegation_token"`
}

func main() {
	var cases []testCase
	if err := json.NewDecoder(os.Stdin).Decode(&cases); err != nil {
		log.Fatal(err)
	}
	for _, each := range cases {
		if err := writeAndRead(each); err != nil {
			fmt.Printf("%q\n", err)
		} else {
			fmt.Println("ok")
		}
	}
}

func writeAndRead(each testCase) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client, err := kgo.NewClient(append(security(each),
		kgo.SeedBrokers(each.Servers), kgo.ConsumerGroup(each.Name), kgo.ConsumeTopics(each.Topic))...)
	if err != nil {
		return err
	}
	defer client.Close()
	// A producer would try again until its time is over.
	if err := client.Ping(ctx); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: each.Topic, Value: []byte(each.Name)}).FirstErr(); err != nil {
		return err
	}
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, record := range fetches.Records() {
			if string(record.Value) == each.Name {
				return client.CommitRecords(ctx, record)
			}
		}
	}
}

func security(each testCase) (options []kgo.Opt) {
	if trusted := each.Settings["ssl.ca.location"]; trusted != "" {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(read(trusted))
		if own := each.Settings["ssl.certificate.location"]; own != "" {
			certificate, err := tls.LoadX509KeyPair(own, own)
			if err != nil {
				log.Fatal(err)
			}
			config.Certificates = []tls.Certificate{certificate}
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	user, password := each.Settings["sasl.username"], each.Settings["sasl.password"]
	salted := scram.Auth{User: user, Pass: password, IsToken: each.IsDelegationToken}
	switch each.Settings["sasl.mechanism"] {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(salted.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(salted.AsSha512Mechanism()))
	case "OAUTHBEARER":
		options = append(options, kgo.SASL(oauth.Auth{Token: string(read(each.Bearer))}.AsMechanism()))
	}
	return options
}

func read(path string) []byte {
	bytes, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	return bytes
}
