package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// A followerTier is a harness of two brokers with a tiered topic t, and what their followers need of a remote store.
// Broker 1 leads all partitions, and broker 2 starts out stopped.
type followerTier struct {
	*replicaHarness
	skip, hangs atomic.Bool

	mu      sync.Mutex
	uploads []*commitlog.Upload
}

func newFollowerTier(t *testing.T, partitions int) *followerTier {
	f := new(followerTier)
	f.replicaHarness = newReplicaHarness(t, 2, func(o *Options) {
		o.Follow.Tier = &FollowTier{StateAfter: f.stateAfter, SkipUploaded: f.skip.Load}
	})
	f.config.Tiered, f.config.RetentionMs, f.config.LocalRetentionBytes = true, -1, 0
	f.create("t", 1, partitions)
	f.nodes[2].stop(t)
	for i := range int32(partitions) {
		f.lead(i, 1, 1)
	}
	return f
}

func (f *followerTier) stateAfter(ctx context.Context, _ remote.Partition, epoch int32, offset int64) (r commitlog.RemoteState, err error) {
	if f.hangs.Load() {
		<-ctx.Done()
		return r, ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, u := range f.uploads {
		s := u.Segment
		if s.Start <= offset && offset <= s.End && slices.ContainsFunc(s.Epochs, func(e checkpoint.EpochEntry) bool { return e.Epoch == epoch && e.StartOffset <= offset }) {
			r.End, r.Snapshot = s.End+1, u.Files.ProducerSnapshot
			r.Epochs, err = checkpoint.ParseEpochs(u.Files.LeaderEpochs)
			return r, err
		}
	}
	return r, errors.New("no such segment")
}

// upload uploads the sealed segments of the leader's partition 0, and deletes those below localStart from its disk.
func (f *followerTier) upload(t *testing.T, localStart int64) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	log := f.nodes[1].log(0)
	for end := log.TieredEnd(); ; {
		u, err := log.NextUpload(t.Context(), end+1, time.Now())
		wantError(t, err, nil)
		if u == nil {
			log.SetTieredEnd(localStart - 1)
			_, err = log.DeleteOldSegments(hold.Unchecked(), time.Now())
			wantError(t, err, nil)
			log.SetTieredEnd(end)
			return
		}
		u.Release()
		f.uploads, end = append(f.uploads, u), u.Segment.End
	}
}

// segment appends records to the leader's partition 0 and rolls it.
func (f *followerTier) segment(t *testing.T, values ...string) {
	t.Helper()
	wantError(t, errors.Join(f.nodes[1].append(t, 0, values...), f.nodes[1].log(0).Roll()), nil)
}

// wantJoined checks that broker 2 joins the ISR of partition 0 within the given time, with these offsets.
func (f *followerTier) wantJoined(t *testing.T, within time.Duration, logStart, localStart int64) *commitlog.Log {
	t.Helper()
	time.Sleep(within)
	synctest.Wait()
	leader, log := f.nodes[1].log(0), f.nodes[2].log(0)
	o, isr := log.Offsets(), f.image().Topic("t").Partitions[0].ISR
	if len(isr) != 2 || o.LogStart != logStart || o.LocalStart() != localStart || o.End != leader.Offsets().End || !slices.Equal(log.Epochs(), leader.Epochs()) {
		t.Fatalf("ISR %v; the follower has the offsets %d, %d, %d and the epochs %v; the leader has %v", isr, o.LogStart, o.LocalStart(), o.End, log.Epochs(), leader.Epochs())
	}
	return log
}

// Kafka 4.4.0 loses the downloaded snapshot, and then serves the aborted records as committed.
func TestFollowerKeepsRemoteProducers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFollowerTier(t, 1)
		produce := func(node int32, batch []byte, o AppendOptions) commitlog.AppendInfo {
			t.Helper()
			p, err := f.nodes[node].current().Partition(topic.Partition{Topic: "t"})
			wantError(t, err, nil)
			info, err := p.Append(batch, o)
			wantError(t, err, nil)
			return info
		}
		idempotent := func() []byte {
			return logtest.Values(t, record.BuilderOptions{Producer: &record.Producer{ID: 5}}, "once")
		}
		inTxn := func(sequence int32) []byte {
			return logtest.Values(t, record.BuilderOptions{Producer: &record.Producer{ID: 7, BaseSequence: sequence}, Transactional: true}, "aborted")
		}
		coordinator := client
		coordinator.Origin = record.Coordinator
		f.segment(t, "0", "1")
		f.lead(0, 1)
		produce(1, idempotent(), client)
		produce(1, inTxn(0), client)
		f.segment(t, "4")
		f.lead(0, 1)
		produce(1, inTxn(1), client)
		produce(1, record.EndTxnMarker(record.EndTxn{Type: record.ControlAbort, ProducerID: 7}), coordinator)
		f.upload(t, 5)
		wantError(t, f.nodes[1].log(0).IncrementLogStart(1), nil)

		f.nodes[2].start()
		f.wantJoined(t, 100*time.Millisecond, 1, 5)
		for _, restart := range []func(){func() {}, func() { f.nodes[2].kill(nil); f.nodes[2].start() }} {
			restart()
			log := f.wantJoined(t, 5*time.Second, 1, 5)
			r, err := log.Read(5, 1<<20, commitlog.ReadCommitted, segment.WholeFirst)
			r.Slice.Release()
			remote, remoteErr := log.AbortedIn(1, 5)
			if got := fmt.Sprint(r.Aborted, remote, err, remoteErr); got != "[{7 3 6 7}] [{7 3 6 7}] <nil> <nil>" {
				t.Errorf("aborted transactions: %s", got)
			}
		}
		f.lead(0, 2)
		if info := produce(2, idempotent(), client); info.FirstOffset != 2 {
			t.Errorf("a retried batch got the offset %d, want 2", info.FirstOffset)
		}
	})
}

func TestFollowerStart(t *testing.T) {
	for name, c := range map[string]struct {
		skip                             bool
		logStart, leaderStart, wantStart int64
	}{
		"at the local start":        {false, 0, 2, 2},
		"everything is remote":      {false, 0, 6, 6},
		"at the tiered end":         {true, 0, 2, 6},
		"after deleted records":     {true, 1, 0, 6},
		"skipping, all is remote":   {true, 0, 6, 6}, // never joins in Kafka 4.4.0
		"the leader has every byte": {true, 0, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				f := newFollowerTier(t, 1)
				f.skip.Store(c.skip)
				for range 3 {
					f.segment(t, "a", "b")
				}
				f.upload(t, c.leaderStart)
				wantError(t, f.nodes[1].log(0).IncrementLogStart(c.logStart), nil)
				f.lead(0, 1) // an epoch without records
				f.nodes[2].fs = vfs.NewMem()
				f.nodes[2].start()
				f.wantJoined(t, 100*time.Millisecond, c.logStart, c.wantStart)
				wantError(t, f.nodes[1].log(0).IncrementLogStart(2), nil)
				wantError(t, f.nodes[1].append(t, 0, "c"), nil)
				f.wantJoined(t, time.Second, 2, max(2, c.wantStart))
			})
		})
	}
}

// The remote segment before the leader's local start may continue with records that an unclean election has discarded.
func TestFollowerAvoidsDivergedSegment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFollowerTier(t, 1)
		f.segment(t, "0", "1")
		f.upload(t, 2)
		f.uploads[0].Segment.End = 2
		f.lead(0, 1)
		f.segment(t, "2", "3")
		f.upload(t, 2)
		f.nodes[2].start()
		f.wantJoined(t, time.Second, 0, 4)
	})
}

func TestFollowerKeepsItsHigherLogStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFollowerTier(t, 1)
		f.segment(t, "0", "1", "2")
		f.nodes[2].start()
		log := f.wantJoined(t, time.Second, 0, 0)
		wantError(t, log.IncrementLogStart(2), nil) // as retention does if the follower's clock is ahead
		f.nodes[2].stop(t)
		f.lead(0, 1, 1)
		f.segment(t, "3", "4")
		f.segment(t, "5")
		f.upload(t, 5)

		f.nodes[2].start()
		time.Sleep(time.Second)
		synctest.Wait()
		if o := f.nodes[2].log(0).Offsets(); o.LogStart != 2 || o.LocalStart() != 5 || o.End != 6 {
			t.Errorf("got the log start %d, the local start %d and the end %d, want 2, 5 and 6", o.LogStart, o.LocalStart(), o.End)
		}
	})
}

func TestSlowStoreDelaysOnlyItsPartition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFollowerTier(t, 2)
		f.segment(t, "0", "1")
		f.upload(t, 2)
		f.hangs.Store(true)
		f.nodes[2].start()
		for range 5 {
			time.Sleep(7 * time.Second)
			before := time.Now()
			wantError(t, f.nodes[1].append(t, 1, "v"), nil)
			if isr := f.image().Topic("t").Partitions[1].ISR; len(isr) != 2 || time.Since(before) > 0 {
				t.Errorf("ISR %v, and an append took %v", isr, time.Since(before))
			}
		}
		if n := f.nodes[2].current().Count(FailedRemoteStateLoads); n != 1 {
			t.Errorf("%d loads have timed out, want 1", n)
		}
		f.hangs.Store(false)
		f.wantJoined(t, stateLoadTimeout+2*time.Second, 0, 2)
	})
}

func TestTieredStartReportsItsCause(t *testing.T) {
	b := newTestManager(t, nil)
	defer b.Close()
	b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
	f := &fetcher{m: b.Manager}
	w := &followedPartition{p: b.partition("t")}
	wantError(t, f.beginTieredStart(w), errNoTier)

	log := w.p.log.Swap(nil)
	defer w.p.log.Store(log)
	err := f.beginTieredStart(w)
	wantError(t, err, ErrOffline)
	if errors.Is(err, errNoTier) {
		t.Errorf("the error of an offline log blames the tier settings: %v", err)
	}
}
