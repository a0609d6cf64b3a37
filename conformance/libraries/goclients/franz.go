package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// franzGo is idempotent by default.
type franzGo struct{}

func (franzGo) produce(c *client) error {
	options := []kgo.Opt{kgo.SeedBrokers(c.brokers...), kgo.ClientID(c.name), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if c.role == "transact" {
		options = append(options, kgo.TransactionalID(c.name))
	}
	producer, err := kgo.NewClient(append(options, franzScram()...)...)
	if err != nil {
		return err
	}
	defer producer.Close()
	ctx := context.Background()
	send := func(partition int32, value string) error {
		return producer.ProduceSync(ctx, &kgo.Record{Topic: c.topics[0], Partition: partition, Value: []byte(value)}).FirstErr()
	}
	if c.role != "transact" {
		return c.sendForever(send)
	}
	commit := func() error { return producer.EndTransaction(ctx, kgo.TryCommit) }
	abort := func() error { return producer.EndTransaction(ctx, kgo.TryAbort) }
	return c.transactForever(send, producer.BeginTransaction, commit, abort)
}

func (franzGo) consume(c *client) error {
	options := []kgo.Opt{kgo.SeedBrokers(c.brokers...), kgo.ClientID(c.name), kgo.ConsumerGroup(c.name), kgo.ConsumeTopics(c.topics...)}
	switch c.role {
	case "rack":
		options = append(options, kgo.Rack(rack))
	case "committed":
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	case "latest":
		options = append(options, kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	}
	consumer, err := kgo.NewClient(append(options, franzScram()...)...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for {
		fetches := consumer.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { c.report("failed", err) })
		fetches.EachRecord(func(r *kgo.Record) { c.reportRead(r.Topic, r.Partition, r.Offset, r.Value) })
	}
}
