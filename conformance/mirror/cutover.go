package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The values of ordersTopic count from 0. The Streams application writes countsTopic.
const (
	ordersTopic      = "orders"
	ordersPartitions = 3
	countsTopic      = "counts"
)

// A cutover moves the applications in the order of the manual: first the consumers, while the producer keeps writing to the source,
// and then the producer and the Streams application.
type cutover struct {
	*suite
	jvm    *jvm
	groups []*group

	orders        atomic.Int64 // that are committed
	stopProducing func() error
}

func (s *suite) cutoverSteps() []step {
	c := &cutover{suite: s}
	return []step{
		{"a transactional producer, three groups and a Streams application run on the source", c.start},
		{"the Java, librdkafka and franz-go groups move to the copy under load", c.moveGroups},
		{"a changed config has followed", c.awaitConfig},
		{"mirror promote reports an obstacle while the producer runs", c.promoteEarly},
		{"mirror promote makes the topics writable", c.promote},
		{"the producer and the Streams application continue on the target", c.resume},
		{"each group has consumed each committed record once", c.checkGroups},
		{"the Streams application has counted each committed record once", c.checkCounts},
	}
}

// produce writes orders until stopProducing is called. Every fourth transaction is aborted.
func (c *cutover) produce(to *cluster) {
	var stopping atomic.Bool
	result := make(chan error, 1)
	go func() {
		client := to.client(kgo.TransactionalID(ordersTopic))
		defer client.Close()
		var err error
		for round := 1; err == nil && !stopping.Load(); round++ {
			err = c.transact(client, round%4 != 0)
			time.Sleep(50 * time.Millisecond) // limits the load
		}
		if err != nil {
			for _, g := range c.groups {
				g.fail(fmt.Errorf("the producer has failed: %w", err))
			}
		}
		result <- err
	}()
	c.stopProducing = func() error {
		stopping.Store(true)
		return <-result
	}
}

func (c *cutover) transact(client *kgo.Client, commit bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	records := make([]*kgo.Record, 30)
	for i := range records {
		records[i] = &kgo.Record{Topic: ordersTopic, Partition: int32(i % ordersPartitions), Value: []byte("aborted")}
		if commit {
			records[i].Value = strconv.AppendInt(nil, c.orders.Load()+int64(i), 10)
		}
	}
	err := cmp.Or(begin(ctx, client, records...), client.EndTransaction(ctx, kgo.TransactionEndTry(commit)))
	if err == nil && commit {
		c.orders.Add(int64(len(records)))
	}
	return err
}

// awaitGroups waits until the groups have consumed the orders so far, and that many more.
func (c *cutover) awaitGroups(ctx context.Context, more int) error {
	n := int(c.orders.Load()) + more
	for _, g := range c.groups {
		if err := g.await(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// progress is the number of orders that shows that an application works.
const progress = 300

func (c *cutover) start(ctx context.Context) (err error) {
	if c.jvm, err = c.startJVM(); err != nil {
		return err
	}
	c.groups = []*group{c.jvm.group, c.newLibrdkafkaGroup(), newFranzGroup()}
	c.produce(c.source)
	for _, g := range c.groups {
		if err := g.start(ctx, c.source); err != nil {
			return err
		}
	}
	if err := c.jvm.tell(ctx, "count "+c.source.address); err != nil {
		return err
	}
	if err := c.awaitGroups(ctx, progress); err != nil {
		return err
	}
	return c.awaitCounts(ctx, c.source, progress)
}

func (c *cutover) moveGroups(ctx context.Context) error {
	for _, g := range c.groups {
		if err := g.stop(ctx); err != nil {
			return err
		}
	}
	for _, g := range c.groups {
		want, err := c.source.positions(ctx, g.name)
		if err != nil || len(want) != ordersPartitions {
			return fmt.Errorf("%s has the offsets %v at the source: %v", g.name, want, err)
		}
		err = eventually(ctx, func() error {
			if got, err := c.target.positions(ctx, g.name); err != nil || !maps.Equal(got, want) {
				return fmt.Errorf("%s has the offsets %v, want %v: %v", g.name, got, want, err)
			}
			return nil
		})
		if err := cmp.Or(err, g.start(ctx, c.target)); err != nil {
			return err
		}
	}
	return c.awaitGroups(ctx, progress)
}

// promoteEarly opens a transaction of its own, so that the result does not depend on the producer's timing.
func (c *cutover) promoteEarly(ctx context.Context) error {
	client := c.source.client(kgo.TransactionalID("early"))
	defer client.Close()
	if err := begin(ctx, client, &kgo.Record{Topic: ordersTopic, Value: []byte("aborted")}); err != nil {
		return err
	}
	if out, err := c.mirror(ctx, "promote", mainMirror); err == nil || !strings.Contains(out, "obstacle") {
		return fmt.Errorf("the plan has no obstacle: %v\n%s", err, out)
	}
	return client.EndTransaction(ctx, kgo.TryAbort)
}

// promote stops the Streams application before the producer, so that it has uncounted orders. It does not wait for the application's
// offsets to be copied, because the promotion must do that.
func (c *cutover) promote(ctx context.Context) error {
	if err := cmp.Or(c.jvm.tell(ctx, "stop-counting"), c.awaitGroups(ctx, progress), c.stopProducing()); err != nil {
		return err
	}
	err := eventually(ctx, func() error {
		_, err := c.mirror(ctx, "promote", mainMirror)
		return err
	})
	if err == nil {
		_, err = c.mirror(ctx, "promote", mainMirror, "--execute")
	}
	return err
}

func (c *cutover) resume(ctx context.Context) error {
	c.produce(c.target)
	return cmp.Or(c.jvm.tell(ctx, "count "+c.target.address), c.awaitGroups(ctx, progress), c.stopProducing())
}

func (c *cutover) checkGroups(ctx context.Context) error {
	err := c.awaitGroups(ctx, 0)
	for _, g := range c.groups {
		err = cmp.Or(err, g.stop(ctx))
	}
	return cmp.Or(err, c.awaitGroups(ctx, 0))
}

func (c *cutover) checkCounts(ctx context.Context) error {
	orders := int(c.orders.Load())
	if err := cmp.Or(c.awaitCounts(ctx, c.target, orders), c.jvm.tell(ctx, "stop-counting"), c.target.awaitMarkers(ctx, countsTopic)); err != nil {
		return err
	}
	if n, err := counted(ctx, c.target); err != nil || n != orders {
		return errors.Join(err, fmt.Errorf("%d orders were counted, want %d", n, orders))
	}
	return nil
}

// awaitCounts waits until the Streams application has counted at least that many orders.
func (c *cutover) awaitCounts(ctx context.Context, at *cluster, orders int) error {
	return eventually(ctx, func() error {
		select {
		case <-c.jvm.ended:
			return finalError{errJVMEnded}
		default:
		}
		n, err := counted(ctx, at)
		if err == nil && n < orders {
			err = fmt.Errorf("%d of %d orders were counted", n, orders)
		}
		return err
	})
}

// counted returns the sum of the committed counts. The counts of each key must be 1, 2, 3 and so on.
func counted(ctx context.Context, at *cluster) (int, error) {
	entries, err := at.read(ctx, countsTopic, committed)
	entries = withoutMarkers(entries)
	counts := map[string]int{}
	for _, e := range entries {
		counts[e.Key]++
		if e.Value != strconv.Itoa(counts[e.Key]) {
			return 0, finalError{fmt.Errorf("count %d of the key %s is %s, at offset %d", counts[e.Key], e.Key, e.Value, e.Offset)}
		}
	}
	return len(entries), err
}
