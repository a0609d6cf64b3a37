package replica

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A deleted topic's counters stay in the broker's totals.
func TestStatsOutliveTopics(t *testing.T) {
	b := newTestManager(t, nil)
	b.create("a", 1, testNode, []int32{testNode}, []int32{testNode})
	b.create("b", 2, testNode, []int32{testNode}, []int32{testNode})
	two := set(t, "x", "y")
	for _, name := range []string{"a", "b", "b"} {
		if _, err := b.partition(name).Append(append([]byte(nil), two...), client); err != nil {
			t.Fatal(err)
		}
	}
	f := func(want int64) {
		t.Helper()
		stats := b.Stats()
		if got := stats[MessagesIn].Load(); got != want {
			t.Errorf("%d messages in, want %d", got, want)
		}
		if got := stats[BytesIn].Load(); got != want/2*int64(len(two)) {
			t.Errorf("%d bytes in, want %d", got, want/2*int64(len(two)))
		}
	}
	f(6)
	if got := b.Topic([]byte("b")).Total(MessagesIn); got != 4 {
		t.Errorf("%d messages in for topic b, want 4", got)
	}
	r := metadata.NewRemoveTopicRecord()
	r.TopicID = topicID(2)
	b.apply(r)
	f(6)
	for topic := range b.Topics() {
		if topic.Name != "a" {
			t.Errorf("topic %s is still there", topic.Name)
		}
	}
}

// A duplicate batch of an idempotent producer is counted once.
func TestStatsWithoutDuplicates(t *testing.T) {
	b := newTestManager(t, nil)
	b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
	builder := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 7}})
	if err := builder.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte("x")}); err != nil {
		t.Fatal(err)
	}
	batch := builder.Build()
	for range 2 {
		if _, err := b.partition("t").Append(append([]byte(nil), batch...), client); err != nil {
			t.Fatal(err)
		}
	}
	if got := b.Stats()[MessagesIn].Load(); got != 1 {
		t.Errorf("%d messages in, want 1", got)
	}
}

func TestDelayed(t *testing.T) {
	b := newTestManager(t, nil)
	b.create("t", 1, testNode, []int32{testNode, 2}, []int32{testNode, 2})
	p := b.partition("t")
	if _, err := p.Append(set(t, "a"), client); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- p.AwaitCommitted(ctx, p.Tenure(), 1, time.Now().Add(time.Minute)) }()
	go func() {
		f := &FetchPartition{Name: []byte("t"), LeaderEpoch: NoEpoch, LastFetchedEpoch: -1, MaxBytes: 1000}
		done <- b.Fetch(ctx, &FetchRequest{MinBytes: 1, MaxBytes: 1000, MaxWait: time.Minute}, []*FetchPartition{f})
	}()
	for b.DelayedFetches() != 1 || b.DelayedProduces() != 1 {
		runtime.Gosched()
	}
	cancel()
	<-done
	<-done
	if f, p := b.DelayedFetches(), b.DelayedProduces(); f != 0 || p != 0 {
		t.Errorf("%d fetches and %d produces wait after the end, want none", f, p)
	}
}

func TestLagsAndElections(t *testing.T) {
	withSweepers(t, 3, func(t *testing.T, h *replicaHarness) {
		m := h.nodes[1].current()
		h.nodes[3].kill(nil)
		wantError(t, h.nodes[1].append(t, 0, "a", "b"), nil)
		time.Sleep(3 * time.Second)
		if lags := m.Lags(); len(lags) != 2 || lags[2] != (Lag{}) || lags[3].Records != 2 || lags[3].Time < 3*time.Second {
			t.Errorf("lags: %v", lags)
		}
		h.lead(0, 1)
		h.lead(0, 2)
		h.lead(0, metadata.NoLeader)
		h.electUnclean(3)
		if all, unclean := m.Count(LeaderElections), m.Count(UncleanLeaderElections); all != 2 || unclean != 1 || len(m.Lags()) > 0 {
			t.Errorf("got %d elections, of which %d were unclean, and a follower's lags %v", all, unclean, m.Lags())
		}
	})
}

func TestPartitionsCountSeparately(t *testing.T) {
	var topic Topic
	if topic.StatsOf(0) == topic.StatsOf(1) {
		t.Error("partitions 0 and 1 share their counters")
	}
	for i := range int32(300) {
		topic.StatsOf(i-1).Add(BytesIn, 2)
	}
	var sum TopicStats
	sum.addTopic(&topic)
	if got, summed := topic.Total(BytesIn), sum[BytesIn].Load(); got != 600 || summed != 600 {
		t.Errorf("got %d bytes for the topic and %d for the broker, want 600", got, summed)
	}
}
