package replica

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

func TestTierCheckFor(t *testing.T) {
	f := func(replicas int, facts string, want int32) {
		t.Helper()
		has := func(fact string) bool { return strings.Contains(facts, fact) }
		mp := &metadata.Partition{Replicas: make([]int32, replicas)}
		if has("unclean") {
			mp.LeaderEpoch = 1
		}
		if has("unclean now") {
			mp.RecoveryState = metadata.Recovering
		}
		if got := tierCheckFor(mp, newLeaderLog{has("blank"), has("created"), has("incomplete")}); got != want {
			t.Errorf("%d replicas, %s: got check %d, want %d", replicas, facts, got, want)
		}
	}
	f(1, "blank", checkNothing)
	f(1, "created", checkNothing)
	f(2, "blank, created", checkNothing)
	f(2, "unclean earlier", checkNothing)
	f(1, "blank, created", checkCatalog)
	f(1, "unclean now", checkCatalog)
	f(2, "blank, unclean earlier", checkCatalog)
	f(2, "unclean now", checkBucketIfAvailable)
	f(2, "blank, created, unclean earlier", checkBucket)
	f(2, "created, unclean now", checkBucket)
	f(2, "incomplete", checkBucket)
}

func TestUncleanLeaderAwaitsTheTier(t *testing.T) {
	f := func(name string, c *commitlog.Continuation, wantEnd int64, setAside string) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				h := newReplicaHarness(t, 2, func(o *Options) { o.LeadersAwaitTier = true })
				h.config.Tiered = true
				h.create("t", 1, 1)
				wantError(t, h.nodes[1].append(t, 0, "a"), nil)
				h.nodes[1].stop(t)
				h.electUnclean(2)
				n := h.nodes[2]
				p := n.partition(0)
				wantError(t, p.Resume(0, c), ErrFencedLeaderEpoch)
				if p.Resume(1, &commitlog.Continuation{Replaces: 7}) == nil {
					t.Error("a continuation of another log was accepted")
				}
				if waits, search := p.AwaitsTier(); !waits || !search || p.LostLog() || n.append(t, 0, "early") == nil {
					t.Fatalf("before the check: waits %t, searches the bucket %t, lost log %t", waits, search, p.LostLog())
				}
				wantError(t, p.Resume(1, c), nil)
				wantError(t, n.append(t, 0, "b"), nil)
				if waits, _ := p.AwaitsTier(); waits || n.log(0).Offsets().End != wantEnd {
					t.Errorf("after the check: waits %t, log end %d, want %d", waits, n.log(0).Offsets().End, wantEnd)
				}
				n.wantSetAside(t, setAside)
			})
		})
	}
	noProducers := []byte{0, 1, 0x48, 0x67, 0x4b, 0xc7, 0, 0, 0, 0} // version, checksum and count
	tier := commitlog.RemoteState{End: 5, Snapshot: noProducers, Epochs: []checkpoint.EpochEntry{{}}}
	f("the tier has nothing more", nil, 2, "")
	f("the tier continues the log", &commitlog.Continuation{RemoteState: tier, Replaces: 1, Redundant: true}, 6, "")
	f("the tier may lack the log", &commitlog.Continuation{RemoteState: tier, Replaces: 1}, 6, "diverged 0..1")
}

// The leader does not know yet where the tier ends.
func TestWhichLookupsWaitForTheTier(t *testing.T) {
	b := newTestManager(t, func(c *commitlog.Config) { c.Tiered = true })
	b.create("t", 1, testNode, []int32{testNode}, []int32{testNode})
	f := func(timestamp int64, ofConsumer bool) {
		t.Helper()
		p := b.partition("t")
		consumer := p.LookupWaits(Lookup{Timestamp: timestamp, Isolation: commitlog.ReadCommitted})
		follower := p.LookupWaits(Lookup{Timestamp: timestamp, Isolation: commitlog.ReadLogEnd})
		if consumer != ofConsumer || follower {
			t.Errorf("timestamp %d: a consumer waits: %t, a follower: %t; want %t and false", timestamp, consumer, follower, ofConsumer)
		}
	}
	f(commitlog.LatestTiered, false) // the broker has no tiered storage
	b.o.RemoteReader = new(reader.Reader)
	f(commitlog.LatestTiered, true)
	f(commitlog.EarliestPendingUpload, true)
	f(commitlog.Latest, false)
}
