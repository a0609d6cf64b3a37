package replica

import (
	"errors"
	"testing"
	"time"
)

func TestFollowersCopy(t *testing.T) {
	withHarness(t, 3, func(t *testing.T, h *replicaHarness) {
		h.create("t", 1, 3)
		for i := range int32(3) {
			leader := h.nodes[h.img.Topic("t").Partitions[i].Leader]
			if err := leader.append(t, i, "a", "b", "c"); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(time.Second)
		h.wantEqual(3)
	})
}

// An idle follower fetches once per replica.fetch.wait.max.ms.
func TestIdleFollowerIsQuiet(t *testing.T) {
	withHarness(t, 2, func(t *testing.T, h *replicaHarness) {
		h.create("t", 1, 1)
		time.Sleep(time.Second)
		h.nodes[2].wire.Lock()
		before := h.nodes[2].wire.fetches
		h.nodes[2].wire.Unlock()
		time.Sleep(10 * time.Second)
		h.nodes[2].wire.Lock()
		n := h.nodes[2].wire.fetches - before
		h.nodes[2].wire.Unlock()
		if n < 19 || n > 21 { // the first and last fetch may fall outside the interval
			t.Errorf("%d fetches in 10 s, want 20", n)
		}
	})
}

// An unreachable follower leaves the ISR after replica.lag.time.max.ms, which completes the waiting produce. It rejoins
// once it has caught up.
func TestLostFollowerLeavesAndJoins(t *testing.T) {
	withHarness(t, 2, func(t *testing.T, h *replicaHarness) {
		h.create("t", 1, 1)
		if err := h.nodes[1].append(t, 0, "a"); err != nil {
			t.Fatal(err)
		}
		f := h.nodes[2]
		f.wire.Lock()
		f.wire.broken[1] = true
		f.wire.Unlock()
		time.Sleep(time.Second)
		start := time.Now()
		if err := h.nodes[1].append(t, 0, "b"); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took < 25*time.Second || took > 50*time.Second {
			t.Errorf("the produce took %v, want 25s to 50s", took)
		}
		if isr := h.image().Topic("t").Partitions[0].ISR; len(isr) != 1 {
			t.Errorf("unexpected ISR %v", isr)
		}
		f.wire.Lock()
		f.wire.broken[1] = false
		f.wire.Unlock()
		time.Sleep(5 * time.Second)
		h.wantEqual(1)
	})
}

// A former leader truncates the records that no follower replicated.
func TestOldLeaderTruncates(t *testing.T) {
	withHarness(t, 3, func(t *testing.T, h *replicaHarness) {
		h.create("t", 1, 1)
		if err := h.nodes[1].append(t, 0, "a"); err != nil {
			t.Fatal(err)
		}
		for id := int32(2); id <= 3; id++ {
			h.nodes[id].wire.Lock()
			h.nodes[id].wire.broken[1] = true
			h.nodes[id].wire.Unlock()
		}
		time.Sleep(time.Second)
		done := make(chan error)
		go func() { done <- h.nodes[1].append(t, 0, "lost") }()
		time.Sleep(time.Second)
		h.lead(0, 2, 2, 3)
		if err := <-done; !errors.Is(err, ErrNotLeaderOrFollower) {
			t.Errorf("the produce ended with %v", err)
		}
		if err := h.nodes[2].append(t, 0, "b", "c", "d"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		h.wantEqual(1)
		if end := h.nodes[1].log(0).Offsets().End; end != 4 {
			t.Errorf("the log ends at %d, want 4", end)
		}
	})
}

// Transient errors are logged only if they persist. Other errors are logged once.
func TestFollowerErrorLogging(t *testing.T) {
	at := time.UnixMilli(1_700_000_000_000)
	w := followedPartition{failingSince: at}
	f := func(what string, err error, after time.Duration, want bool) {
		t.Helper()
		at = at.Add(after)
		if got := w.shouldLog(err, at); got != want {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	f("a new topic", ErrUnknownTopicID, 0, false)
	f("still", ErrUnknownTopicOrPartition, metadataLagMax-1, false)
	f("too long", ErrUnknownTopicID, 1, true)
	f("again", ErrUnknownTopicID, time.Minute, false)
	f("a different error", ErrNotLeaderOrFollower, 0, true)
	w = followedPartition{failingSince: at}
	f("a disk", errors.New("disk"), 0, true)
	f("the same", errors.New("disk"), time.Second, false)
	f("no longer following", errNotFollowing, time.Hour, false)
}

// A late response is not appended to a partition that has become the leader or has a new leader epoch.
func TestOnlyFollowersFollow(t *testing.T) {
	withHarness(t, 2, func(t *testing.T, h *replicaHarness) {
		h.create("t", 1, 1)
		time.Sleep(time.Second)
		f := func(node, epoch int32, want error) {
			t.Helper()
			p := h.nodes[node].current().topics.find([]byte("t")).Partition(0)
			if err := p.applyResponse(&fetchState{LeaderEpoch: epoch, assignment: p.assignment.Load()}, &ResponsePartition{}); err != want {
				t.Errorf("broker %d in epoch %d: got %v, want %v", node, epoch, err, want)
			}
		}
		f(1, 0, errNotFollowing)
		f(2, 1, errNotFollowing)
		f(2, 0, nil)
	})
}

func TestOnlyAnElectionCancelsTheWaitingFetch(t *testing.T) {
	f := func(name string, c followChange, source *Source, want bool) {
		t.Helper()
		waiting, canceled := &fetcher{source: source}, false
		waiting.mu.cancelRound = func() { canceled = true }
		waiting.change(c)
		if canceled != want {
			t.Errorf("%s: canceled %t, want %t", name, canceled, want)
		}
	}
	f("election", followChange{epoch: 1}, nil, true)
	f("new partition", followChange{}, nil, false)
	f("removal", followChange{epoch: 1, remove: true}, nil, false)
	f("election in a mirror's source", followChange{epoch: 1}, new(Source), false)
}
