//go:build linux

package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const witnessName = "witness"

// A witness is an application that was there before the flood. It writes a record, reads it in its group, and commits.
type witness struct {
	client *kgo.Client
	stop   context.CancelFunc
	done   sync.WaitGroup

	rounds  atomic.Int64
	longest atomic.Int64 // the time of a round
	failure atomic.Pointer[error]
}

// startWitness returns after the first round.
func startWitness(ctx context.Context, addresses []string) (*witness, error) {
	running, stop := context.WithCancel(ctx)
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.WithContext(running), kgo.ClientID(witnessName), kgo.DefaultProduceTopic(witnessName),
		kgo.ConsumerGroup(witnessName), kgo.ConsumeTopics(witnessName), kgo.DisableAutoCommit(), kgo.MetadataMinAge(250*time.Millisecond))
	if err != nil {
		stop()
		return nil, err
	}
	w := &witness{client: client, stop: stop}
	if _, err = kadm.NewClient(client).CreateTopic(ctx, 1, -1, nil, witnessName); err == nil {
		w.done.Go(func() { w.failure.Store(new(w.run(running))) })
		err = w.awaitProgress(ctx, func() error { return nil })
	}
	if err != nil {
		w.close()
		return nil, err
	}
	w.longest.Store(0)
	return w, nil
}

func (w *witness) run(ctx context.Context) error {
	for next := int64(0); ; next++ {
		began := time.Now()
		written := kgo.StringRecord(strconv.FormatInt(next, 10))
		if err := w.client.ProduceSync(ctx, written).FirstErr(); err != nil {
			return fmt.Errorf("writing record %d: %w", next, err)
		}
		if err := w.read(ctx, written); err != nil {
			return err
		}
		err := await(ctx, "a commit", func() (bool, error) { return w.client.CommitRecords(ctx, written) == nil, nil })
		if err != nil {
			return err
		}
		w.longest.Store(max(w.longest.Load(), int64(time.Since(began))))
		w.rounds.Add(1)
		time.Sleep(50 * time.Millisecond)
	}
}

// read waits for a record, and checks that it was written once.
func (w *witness) read(ctx context.Context, written *kgo.Record) error {
	for ctx.Err() == nil {
		for _, r := range w.client.PollFetches(ctx).Records() {
			switch {
			case r.Offset != written.Offset && string(r.Value) == string(written.Value):
				return fmt.Errorf("record %s is at the offsets %d and %d", r.Value, r.Offset, written.Offset)
			case r.Offset == written.Offset && string(r.Value) != string(written.Value):
				return fmt.Errorf("offset %d has record %s instead of %s", r.Offset, r.Value, written.Value)
			case r.Offset == written.Offset:
				return nil
			}
		}
	}
	return ctx.Err()
}

// awaitProgress waits for a whole round that begins after the call, unless check fails.
func (w *witness) awaitProgress(ctx context.Context, check func() error) error {
	goal := w.rounds.Load() + 2
	return await(ctx, "the witness", func() (bool, error) {
		if err := w.failure.Load(); err != nil {
			return false, fmt.Errorf("the witness: %w", *err)
		}
		return w.rounds.Load() >= goal, check()
	})
}

func (w *witness) longestPause() time.Duration { return time.Duration(w.longest.Load()) }

func (w *witness) close() {
	w.stop()
	w.client.Close() // it fails a write that a dead node has left without a response
	w.done.Wait()
}
