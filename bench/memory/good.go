package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const goodTopic = "good"

// A goodClient produces, consumes, commits and requests metadata, as an ordinary application does.
type goodClient struct {
	*kgo.Client
	rounds []time.Duration
}

func newGoodClient(ctx context.Context, addr string) (*goodClient, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(goodTopic), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for client.Ping(ctx) != nil && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, goodTopic); err != nil {
		client.Close()
		return nil, err
	}
	client.AddConsumeTopics(goodTopic)
	return &goodClient{Client: client}, nil
}

// run returns an error if a round fails or takes longer than patience, and nil when ctx ends.
func (c *goodClient) run(ctx context.Context, patience time.Duration) error {
	for ctx.Err() == nil {
		began := time.Now()
		roundCtx, cancel := context.WithTimeout(ctx, patience)
		err := c.round(roundCtx)
		cancel()
		if ctx.Err() != nil {
			break
		}
		if err != nil {
			return fmt.Errorf("the well-behaved client failed after %v: %w", time.Since(began).Round(time.Millisecond), err)
		}
		c.rounds = append(c.rounds, time.Since(began))
		time.Sleep(100 * time.Millisecond)
	}
	return nil
}

func (c *goodClient) round(ctx context.Context) error {
	sent := &kgo.Record{Value: make([]byte, 200_000)} // a long request, which needs shared memory
	produced := make(chan error, 1)
	c.Produce(ctx, sent, func(_ *kgo.Record, err error) { produced <- err })
	select {
	case err := <-produced:
		if err != nil {
			return fmt.Errorf("producing: %w", err)
		}
	case <-ctx.Done(): // an idempotent producer never gives up a record that it has sent
		return fmt.Errorf("producing: %w", ctx.Err())
	}
	fetches := c.PollRecords(ctx, 1)
	if err := fetches.Err(); err != nil {
		return fmt.Errorf("consuming: %w", err)
	}
	if got := fetches.Records(); len(got) != 1 || got[0].Offset != sent.Offset {
		return fmt.Errorf("consuming: got %d records, want the one at offset %d", len(got), sent.Offset)
	}
	admin := kadm.NewClient(c.Client)
	if err := admin.CommitAllOffsets(ctx, goodTopic, kadm.OffsetsFromRecords(*sent)); err != nil {
		return fmt.Errorf("committing: %w", err)
	}
	if _, err := admin.ListEndOffsets(ctx, goodTopic); err != nil {
		return fmt.Errorf("listing offsets: %w", err)
	}
	return nil
}

func (c *goodClient) String() string {
	if len(c.rounds) == 0 {
		return "no round was completed"
	}
	sorted := slices.Sorted(slices.Values(c.rounds))
	return fmt.Sprintf("%d rounds, median %v, slowest %v",
		len(sorted), sorted[len(sorted)/2].Round(time.Millisecond), sorted[len(sorted)-1].Round(time.Millisecond))
}
