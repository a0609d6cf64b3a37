// Command limits measures a broker near its limits:
//
//	-what old     peak memory and duration of many Fetch v2 consumers, which need down-conversion
//	-what append  the first append to many partitions in one request
//	-what stop    a shutdown while many partitions are being created
//
//	go -C bench run ./limits -what old -gregor PATH [-readers N] [-partitions N] [-megabytes N] [-codec NAME] [-slow]
//
// It starts its own broker in a temporary directory, and reports wall-clock times.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type options struct {
	gregor, dir, codec             string
	readers, partitions, megabytes int
	slow                           bool
}

func main() {
	var o options
	what := flag.String("what", "old", "old, append or stop")
	flag.StringVar(&o.gregor, "gregor", "gregor", "path of the gregor binary")
	flag.StringVar(&o.dir, "dir", "", "directory for the broker's data (default: a temporary directory)")
	flag.StringVar(&o.codec, "codec", "none", "none, gzip, snappy or lz4")
	flag.IntVar(&o.readers, "readers", 500, "concurrent consumers")
	flag.IntVar(&o.partitions, "partitions", 4, "partitions of the topic")
	flag.IntVar(&o.megabytes, "megabytes", 16, "megabytes of records in each partition")
	flag.BoolVar(&o.slow, "slow", false, "half of the consumers never read their responses")
	flag.Parse()
	run := map[string]func(context.Context) error{"old": o.old, "append": o.firstAppend, "stop": o.stop}[*what]
	if run == nil {
		log.Fatalf("-what %s: want old, append or stop", *what)
	}
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

// create creates the test topic.
func create(ctx context.Context, addr string, partitions int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, int32(partitions), 1, nil, topicName)
	return err
}

const topicName = "limits"

// stop measures a shutdown that starts while partitions are being created.
func (o *options) stop(ctx context.Context) error {
	b, err := o.start()
	if err != nil {
		return err
	}
	defer b.remove()
	created := make(chan error, 1)
	began := time.Now()
	go func() { created <- create(ctx, b.addr, o.partitions) }()
	time.Sleep(300 * time.Millisecond)
	stopping := time.Now()
	err = b.stop()
	fmt.Printf("%d partitions: shutdown began %v after CreateTopics and took %v (error: %v); CreateTopics error: %v\n",
		o.partitions, stopping.Sub(began).Round(time.Millisecond), time.Since(stopping).Round(time.Millisecond), err, <-created)
	return b.restart()
}
