//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	floodName  = "flood" // of the topic and the clients
	partitions = 100
	clients    = 8
)

// A flood asks a cluster for one kind of state until it has reached its target.
type flood struct {
	kind    kind
	cluster *cluster
	target  int64
	topic   kadm.TopicDetail

	asked atomic.Int64

	mu       sync.Mutex
	outcomes map[string]int64 // by error, or "accepted"
	open     []net.Conn
	warning  string // the first one of health about memory
	took     time.Duration
	cpu      [2]time.Duration // of the nodes for each item, in the first and the second half
}

// run returns at the peak: what the flood keeps open is closed only afterwards.
func (f *flood) run(ctx context.Context, limit time.Duration) error {
	f.outcomes = map[string]int64{}
	defer func() {
		for _, c := range f.open {
			c.Close()
		}
	}()
	var all []*kgo.Client
	for range clients {
		client, err := kgo.NewClient(kgo.SeedBrokers(f.cluster.addresses()...), kgo.ClientID(floodName), kgo.RequestRetries(0))
		if err != nil {
			return err
		}
		defer client.Close()
		all = append(all, client)
	}
	if err := f.createTopic(ctx, kadm.NewClient(all[0])); err != nil {
		return err
	}

	flooding, stop := context.WithTimeout(ctx, limit)
	defer stop()
	var watching sync.WaitGroup
	watching.Go(func() { f.watch(flooding, stop) })
	began := time.Now()
	for half := range f.cpu {
		cpuBefore, askedBefore := f.cluster.cpuTime(), f.asked.Load()
		var asking sync.WaitGroup
		for _, client := range all {
			asking.Go(func() { f.ask(flooding, client, f.target*int64(half+1)/2) })
		}
		asking.Wait()
		f.cpu[half] = max(f.cluster.cpuTime()-cpuBefore, 0) / time.Duration(max(f.asked.Load()-askedBefore, 1))
	}
	f.took = time.Since(began)
	stop()
	watching.Wait()
	f.readHealth(ctx)
	if refused := f.asked.Load() - f.outcomes[accepted]; refused > f.asked.Load()/10 && f.warning == "" {
		return errors.New("state was refused, but health has not named memory")
	}
	return ctx.Err()
}

func (f *flood) createTopic(ctx context.Context, admin *kadm.Client) error {
	if _, err := admin.CreateTopic(ctx, partitions, -1, f.kind.configs, floodName); err != nil {
		return err
	}
	return await(ctx, "the topic's leaders", func() (bool, error) {
		topics, err := admin.ListTopics(ctx, floodName)
		f.topic = topics[floodName]
		hasNoLeader := func(p kadm.PartitionDetail) bool { return p.Leader < 0 }
		return err == nil && len(f.topic.Partitions) == partitions && !slices.ContainsFunc(f.topic.Partitions.Sorted(), hasNoLeader), nil
	})
}

func (f *flood) ask(ctx context.Context, client *kgo.Client, until int64) {
	for ctx.Err() == nil && f.asked.Load() < until {
		first := f.asked.Add(f.kind.step) - f.kind.step
		results := f.kind.ask(ctx, f, client, first)
		f.mu.Lock()
		for _, err := range results {
			f.outcomes[outcomeOf(err)] += f.kind.step / int64(len(results))
		}
		f.mu.Unlock()
	}
}

const accepted = "accepted"

func outcomeOf(err error) string {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Message
	}
	if err != nil {
		return "no response"
	}
	return accepted
}

// watch reads the cluster's health, and stops the flood if a node has exited.
func (f *flood) watch(ctx context.Context, stop func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(2 * time.Second):
		}
		if f.cluster.checkAlive() != nil {
			stop()
		}
		f.readHealth(ctx)
	}
}

func (f *flood) readHealth(ctx context.Context) {
	if f.warning != "" {
		return
	}
	report, _ := f.cluster.command(ctx, f.cluster.nodes[0], "cluster", "health") // it fails if there is a warning
	for line := range strings.Lines(report) {
		if strings.Contains(line, "memory") {
			f.warning = strings.TrimSpace(line)
			return
		}
	}
}

func (f *flood) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "asked for %d of %d in %v:", f.asked.Load(), f.target, f.took.Round(100*time.Millisecond))
	for _, outcome := range slices.Sorted(maps.Keys(f.outcomes)) {
		fmt.Fprintf(&text, " %d %s;", f.outcomes[outcome], outcome)
	}
	return fmt.Sprintf("%s CPU time for each %v, then %v\n  health: %s", text.String(), f.cpu[0], f.cpu[1], f.warning)
}
