package main

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// traffic produces at a varying rate, and runs members of a classic, a consumer and a share group.
func traffic(ctx context.Context, address string) error {
	var members sync.WaitGroup
	defer members.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, opts := range [][]kgo.Opt{
		{kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ClientID("billing-1")},
		{kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ClientID("billing-2")},
		{kgo.ConsumerGroup("analytics"), kgo.ConsumeTopics("page-views"), kgo.ClientID("analytics"), kgo.ServerSideBalancer()},
		{kgo.ShareGroup("email-queue"), kgo.ConsumeTopics("orders"), kgo.ClientID("mailer")},
		{kgo.ConsumerGroup(hostileName), kgo.ConsumeTopics("hostile"), kgo.ClientID(hostileName), kgo.DisableAutoCommit()},
	} {
		member, err := connect(ctx, address, append(opts, kgo.FetchMinBytes(64<<10), kgo.FetchMaxWait(time.Second))...)
		if err != nil {
			return err
		}
		members.Go(func() {
			defer member.Close()
			for ctx.Err() == nil {
				member.PollFetches(ctx)
			}
		})
	}
	producer, err := connect(ctx, address)
	if err != nil {
		return err
	}
	defer producer.Close()
	s, start := newShop(3), time.Now()
	for now := range time.Tick(250 * time.Millisecond) {
		var records []*kgo.Record
		t := now.Sub(start).Seconds()
		for range int(12 + 5*math.Sin(t/200) + 3*math.Sin(t/31) + 2*s.random.Float64()) {
			records = append(records, s.record("orders", now), s.record("page-views", now), s.record("page-views", now))
		}
		if err := producer.ProduceSync(ctx, append(records, s.record("payments", now))...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}
