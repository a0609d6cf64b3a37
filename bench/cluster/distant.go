//go:build linux

package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// distant measures the work between brokers that are far apart.
func distant(c *cluster) {
	c.awaitBrokers()
	distantCatchUp(c)
	distantTransactions(c)
}

// distantCatchUp measures how fast a new follower copies one partition.
func distantCatchUp(c *cluster) {
	const megabytes, batchSize = 400, 100_000
	c.create("t", 1, 1)
	c.produceBatches("t", 0, batchSize, megabytes*1e6/batchSize)
	var speed float64
	for _, roundTrip := range []time.Duration{0, 30 * time.Millisecond} { // the first is a warm-up
		c.link.SetRoundTrip(roundTrip)
		began := time.Now()
		c.reassign(1, 2)
		speed = megabytes / time.Since(began).Seconds()
		c.reassign(1)
		c.awaitDeleted(2)
	}
	c.report("30 ms between brokers: replication of one partition", "MB/s", speed)
}

// distantTransactions lets each producer write one record and commit, all at once. Each round follows the previous one
// immediately, so it includes the wait for that round's markers.
func distantTransactions(c *cluster) {
	const producers, warmUp, measured = 320, 20, 5
	c.link.SetRoundTrip(0)
	c.create("x", 1, 1, 2, 3)
	var all []*kgo.Client
	for i := range producers {
		p, err := kgo.NewClient(kgo.SeedBrokers(address(1)), kgo.TransactionalID(fmt.Sprint("x", i)), kgo.DefaultProduceTopic("x"), kgo.ProducerLinger(0))
		c.must(err)
		defer p.Close()
		all = append(all, p)
	}
	round := func(producers []*kgo.Client) time.Duration {
		began := time.Now()
		var running sync.WaitGroup
		for _, p := range producers {
			running.Go(func() {
				c.must(p.BeginTransaction())
				c.must(p.ProduceSync(context.Background(), kgo.StringRecord("value")).FirstErr())
				c.must(p.EndTransaction(context.Background(), kgo.TryCommit))
			})
		}
		running.Wait()
		return time.Since(began)
	}
	for range warmUp {
		round(all)
	}
	c.link.SetRoundTrip(100 * time.Millisecond)
	for _, n := range []int{4, producers} {
		var times []time.Duration
		for range 1 + measured {
			times = append(times, round(all[:n]))
		}
		c.reportTime(fmt.Sprintf("100 ms between brokers: %d concurrent transactions", n), quantile(times[1:], 0.5))
	}
}
