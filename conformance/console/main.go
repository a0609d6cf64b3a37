// Command console supports the tests of the web console.
//
//	console seed ADDRESS           fills a cluster with the topics, groups, users, ACLs and quotas of a small shop
//	console schemas ADDRESS        adds subjects to the built-in schema registry, and a topic that uses them
//	console cases ADDRESS          adds topics with fixed times and counts, for searches, tails and resets
//	console burst ADDRESS          writes records with unordered timestamps to one of those
//	console traffic ADDRESS        produces and consumes in that shop until it is stopped
//	console capture LINK           prints the JSON of the usual views, without the values that may differ from Kafka's
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	log.SetFlags(0)
	commands := map[string]func(context.Context, string) error{
		"seed": seed, "schemas": seedSchemas, "cases": seedCases, "burst": burst, "traffic": traffic, "capture": capture,
	}
	if len(os.Args) != 3 || commands[os.Args[1]] == nil {
		log.Fatal("usage: console seed|schemas|cases|burst|traffic ADDRESS, or console capture LINK")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := commands[os.Args[1]](ctx, os.Args[2]); err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}
