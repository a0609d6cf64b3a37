//go:build linux

// Command startup measures the time from the start of the image's entry script to the first acknowledged record, on an
// empty volume. That includes formatting the directory, electing the controller and creating the topic. The time that
// runc needs to create the container is not included.
//
//	GREGOR=$PWD/gregor go -C conformance run ./image/startup [-runs 20] [NAME=value...]
//
// It needs what package sandbox needs.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/conformance/sandbox"
)

func main() {
	runs := flag.Int("runs", 20, "number of containers")
	flag.Parse()
	if *runs < 1 {
		log.Fatal("-runs must be at least 1")
	}
	image, err := sandbox.Open(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	defer image.Close()
	var listening, acknowledged []time.Duration
	for range *runs {
		l, a, err := measure(image, flag.Args())
		if err != nil {
			log.Fatal(err)
		}
		listening, acknowledged = append(listening, l), append(acknowledged, a)
	}
	report("port open", listening)
	report("first record", acknowledged)
}

func report(name string, times []time.Duration) {
	slices.Sort(times)
	fmt.Printf("%-13s minimum %4d ms, median %4d ms, maximum %4d ms\n", name,
		times[0].Milliseconds(), times[len(times)/2].Milliseconds(), times[len(times)-1].Milliseconds())
}

func measure(image *sandbox.Image, env []string) (listening, acknowledged time.Duration, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	input, start, err := os.Pipe()
	if err != nil {
		return 0, 0, err
	}
	defer input.Close()
	defer start.Close()
	gate := []string{"sh", "-c", `echo waiting; read -r; exec "$@"`, "sh"}
	c, err := image.Run(sandbox.Spec{Cmd: append(gate, image.Config.Cmd...), Env: env, Stdin: input, ReadOnly: true})
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	if err := c.WaitStdout(ctx, "waiting"); err != nil {
		return 0, 0, err
	}
	// The producer has the defaults (idempotent, acks=all), except for short backoffs.
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.Dialer(c.Dial), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 5 * time.Millisecond }))
	if err != nil {
		return 0, 0, err
	}
	defer client.Close()

	began := time.Now()
	start.Close()
	for ctx.Err() == nil {
		if conn, err := c.Dial(ctx, "tcp", "localhost:9092"); err == nil {
			conn.Close()
			break
		}
		time.Sleep(2 * time.Millisecond)
	}
	listening = time.Since(began)
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "first", Value: []byte("record")}).FirstErr(); err != nil {
		return 0, 0, fmt.Errorf("%w\n%s", err, c.Output())
	}
	return listening, time.Since(began), nil
}
