//go:build linux

package main

import (
	"context"
	"fmt"
	"log"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// Sums.java has the same names and number of keys.
const (
	inputTopic      = "streams.input"
	resultsTopic    = "streams.results"
	inputPartitions = 3
	sumKeys         = 10 * inputPartitions // the numbers of a key come from one partition, so their order is fixed
)

var groupProtocols = []string{"classic", "streams"}

// An application is the process with one Kafka Streams application for each group protocol. The input is the numbers from 0
// on. Each application groups them by their remainder, and writes the count and the sum of a group after each number.
type application struct {
	*program
	sent, acked atomic.Int64 // counts of input records
}

// startApplication starts the applications on the main cluster, and feeds them until the load stops.
func (r *run) startApplication(ctx context.Context) error {
	to, err := r.newReporter("streams")
	if err != nil {
		return err
	}
	p, err := startProgram(ctx, to, java+" -XX:TieredStopAtLevel=1 -Djava.io.tmpdir="+r.path("data"), "Sums.java")
	if err != nil {
		return err
	}
	r.application = &application{program: p}
	if err := inTurn(ctx, r.main.runApplication, r.main.checkApplication); err != nil {
		return err
	}
	producer, err := r.main.client(appUser, kgo.UnknownTopicRetries(-1), kgo.WithContext(ctx))
	if err != nil {
		return err
	}
	r.producers.Go(func() {
		defer producer.Close()
		for !r.draining.Load() && backoff.Sleep(ctx, 500*time.Millisecond) == nil {
			if err := producer.ProduceSync(ctx, r.application.nextInput(inputPartitions)...).FirstErr(); err != nil {
				to.rejected(err)
				return
			}
			r.application.acked.Add(inputPartitions)
		}
	})
	return nil
}

func (a *application) nextInput(count int) (records []*kgo.Record) {
	for range count {
		n := a.sent.Add(1) - 1
		records = append(records, &kgo.Record{Topic: inputTopic, Partition: int32(n % inputPartitions), Value: fmt.Append(nil, n)})
	}
	return records
}

// runApplication starts new instances, which restore their state from the cluster's changelog topics.
func (c *cluster) runApplication(ctx context.Context) error {
	c.application.commands.Println("start", strings.Join(c.servers(), ","), retention.Milliseconds()/10)
	return c.application.awaitReady(ctx)
}

func (a *application) stop(ctx context.Context) error {
	a.commands.Println("stop")
	return a.awaitReady(ctx)
}

// checkApplication writes a number for each key, and checks all results. No other producer of the input may be running.
func (c *cluster) checkApplication(ctx context.Context) error {
	if err := c.produceOnce(ctx, appUser, c.application.nextInput(sumKeys)...); err != nil {
		return err
	}
	c.application.acked.Add(sumKeys)
	return c.auditResults(ctx)
}

// sums counts the results that an audit has read, by their key "PROTOCOL REMAINDER".
type sums map[string]int64

// add checks that a result is the next one of its key, and returns the input number that it is for.
func (s sums) add(key, value string) (number int64, _ error) {
	var protocol string
	var first int64
	if _, err := fmt.Sscan(key, &protocol, &first); err != nil {
		return 0, fmt.Errorf("the key %q is invalid: %w", key, err)
	}
	number = first + s[key]*sumKeys
	s[key]++
	if want := fmt.Sprint(s[key], s[key]*(first+number)/2); value != want {
		return 0, fmt.Errorf("the key %q has the count and sum %q instead of %q", key, value, want)
	}
	return number, nil
}

// auditResults reads the results from their start, until each application has exactly one for each number that was
// acknowledged before the call.
func (c *cluster) auditResults(ctx context.Context) error {
	consumer, err := c.client(adminUser, kgo.ConsumeTopics(resultsTopic), kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(time.Second))
	if err != nil {
		return err
	}
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(ctx, deliveryLimit)
	defer cancel()
	end, read := c.application.acked.Load(), sums{}
	for missing := end * int64(len(groupProtocols)); missing > 0; {
		if ctx.Err() != nil {
			return failf("the cluster %s lacks %d Streams results for %d numbers after %v; it has %v", c.name, missing, end, deliveryLimit, read)
		}
		for _, r := range consumer.PollFetches(ctx).Records() {
			number, err := read.add(string(r.Key), string(r.Value))
			if err != nil {
				return failf("offset %d of %s-%d in the cluster %s: %w", r.Offset, r.Topic, r.Partition, c.name, err)
			}
			if number < end {
				missing--
			}
		}
	}
	log.Printf("the cluster %s has the exact Streams results for %d numbers", c.name, end)
	return nil
}
