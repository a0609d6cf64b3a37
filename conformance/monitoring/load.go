//go:build linux

package main

import (
	"context"
	"errors"
	"log"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// startLoad starts a transactional producer, a consumer group, a client that writes and rereads a tiered topic, and a
// client that causes errors. They run until stop is called, which may be called more than once.
func startLoad(ctx context.Context, broker string) (stop func(), _ error) {
	const topic, tiered = "orders", "audit"
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.TransactionalID("checkout"), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(200*time.Millisecond))
	if err != nil {
		return nil, err
	}
	admin := kadm.NewClient(producer)
	if _, err := admin.CreateTopic(ctx, 6, 3, map[string]*string{"min.insync.replicas": new("2")}, topic); err != nil {
		return nil, err
	}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(topic),
		kgo.AutoCommitInterval(200*time.Millisecond), kgo.MetadataMinAge(200*time.Millisecond))
	if err != nil {
		return nil, err
	}
	tiering := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1")}
	if _, err := admin.CreateTopic(ctx, 1, 3, tiering, tiered); err != nil {
		return nil, err
	}
	auditor, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic(tiered), kgo.ConsumeTopics(tiered),
		kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(200*time.Millisecond))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	repeat := func(pause time.Duration, f func() error) {
		wg.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(pause) {
				if err := f(); err != nil && ctx.Err() == nil {
					log.Print("load: ", err)
				}
			}
		})
	}
	repeat(50*time.Millisecond, func() error {
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		records := make([]*kgo.Record, 60)
		for i := range records {
			records[i] = kgo.StringRecord("an order")
		}
		err := producer.ProduceSync(ctx, records...).FirstErr()
		return errors.Join(err, producer.EndTransaction(ctx, kgo.TransactionEndTry(err == nil)))
	})
	repeat(50*time.Millisecond, func() error { return consumer.PollFetches(ctx).Err() })
	repeat(500*time.Millisecond, func() error { // offset 0 is soon only in the tier, so rereading it is a remote read
		if err := auditor.ProduceSync(ctx, kgo.StringRecord("an event")).FirstErr(); err != nil {
			return err
		}
		auditor.SetOffsets(map[string]map[int32]kgo.EpochOffset{tiered: {0: {Epoch: -1, Offset: 0}}})
		return auditor.PollFetches(ctx).Err()
	})
	repeat(500*time.Millisecond, func() error { // the response has an error code, for the panel that shows them
		_, err := admin.DescribeTopicConfigs(ctx, "missing")
		return err
	})
	return sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		producer.Close()
		consumer.Close()
		auditor.Close()
	}), nil
}
