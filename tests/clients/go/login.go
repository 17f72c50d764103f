package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Logs in with TLS, and writes one record to the topic. Prints "written", or the error that a user sees.
func login(mechanism, user, password, topic string) {
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: user, Pass: password}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: user, Pass: password}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: user, Pass: password}.AsSha512Mechanism(),
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("BOOTSTRAP")), kgo.DialTLSConfig(&tls.Config{}),
		kgo.SASL(mechanisms[mechanism]), kgo.UnknownTopicRetries(0))
	check(err == nil, "no client")
	defer client.Close()
	limit, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err = client.Ping(limit); err == nil {
		err = client.ProduceSync(limit, &kgo.Record{Topic: topic, Value: []byte("a")}).FirstErr()
	}
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("written")
}
