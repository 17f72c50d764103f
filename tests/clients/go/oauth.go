package main

import (
	"context"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// showTokens logs in with the token VALID, and is refused with INVALID.
func showTokens() {
	ping := func(name string) error {
		login := oauth.Auth{Zid: "ann", Token: os.Getenv(name), Extensions: map[string]string{"zone": "a"}}
		client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("BOOTSTRAP")), kgo.SASL(login.AsMechanism()))
		check(err == nil, "%v", err)
		defer client.Close()
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		return client.Ping(ctx)
	}
	err := ping("VALID")
	check(err == nil, "a valid token is refused: %v", err)
	err = ping("INVALID")
	check(err != nil, "an invalid token is accepted")
	fmt.Printf("{\"refusal\": %q}\n", err.Error())
}
