package quorum

import (
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// A linkedCluster is voters on a network, of which one leads.
type linkedCluster struct {
	*cluster
	nodes     map[int32]*linkedNode
	first     *linkedNode   // the leader at the beginning
	followers []*linkedNode // the others, by id
}

// withVoters runs a test in virtual time on voters that have agreed on their first topics.
func withVoters(t *testing.T, tuning Tuning, ids []int32, test func(*testing.T, *linkedCluster)) {
	bubble.Test(t, func(t *testing.T) {
		c := new(linkedCluster)
		c.cluster, c.nodes = newLinked(t, ids...)
		defer c.stop()
		for _, n := range c.nodes {
			n.options = func(o *Options) { o.Peers.Tuning = tuning }
			n.start(c.cluster)
		}
		c.first = c.nodes[c.leader()]
		for _, id := range ids {
			if id != c.first.id {
				c.followers = append(c.followers, c.nodes[id])
			}
		}
		c.createTopics(c.first.id, 0, 2)
		c.awaitSame(c.first.id)
		time.Sleep(5 * time.Second) // past the timers of the first election
		test(t, c)
	})
}

var threeVoters = []int32{1, 2, 3}

// within fails the test unless a condition holds within the given virtual time.
func (c *linkedCluster) within(limit time.Duration, what string, condition func() bool) {
	c.t.Helper()
	began := time.Now()
	c.await(what, condition)
	if time.Since(began) > limit {
		c.t.Errorf("%s: after %v, want at most %v", what, time.Since(began), limit)
	}
}

// successor returns the follower that becomes the leader within the given virtual time.
func (c *linkedCluster) successor(limit time.Duration) (leader *linkedNode) {
	c.t.Helper()
	c.within(limit, "another voter leads", func() bool {
		for _, n := range c.followers {
			if n.q != nil && n.q.Leads() {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

// blockSubscriber makes a subscriber hang at the next batch, until release is called.
func blockSubscriber(q *Quorum) (release func()) {
	released, subscribed := make(chan struct{}), false
	q.Subscribe(func(*metadata.Image, *metadata.Delta) {
		if subscribed {
			<-released
		}
		subscribed = true
	})
	return sync.OnceFunc(func() { close(released) })
}

func proposeLater(q *Quorum, topic int) <-chan error {
	result := make(chan error, 1)
	go func() { result <- tryPropose(q, metatest.TopicRecords(topic)...) }()
	return result
}

// A leader whose disk hangs transfers its leadership after the fetch timeout, tracks its successor, and rejoins when the disk responds.
func TestLeaderWithHungDisk(t *testing.T) {
	withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
		stalled := c.first.q
		release := metatest.Hang(c.first.fs, "")
		defer release()
		result := proposeLater(stalled, 10)
		next := c.successor(2500 * time.Millisecond)
		if err := <-result; !errors.Is(err, ErrNotLeader) {
			t.Errorf("the proposal that hangs: %v, want ErrNotLeader", err)
		}
		if err := stalled.Stalled(); err == nil || !strings.Contains(err.Error(), "sync of /data/__cluster_metadata-0/00000000000000000000.log") {
			t.Errorf("Stalled() = %v", err)
		}
		c.createTopics(next.id, 20, 22)
		time.Sleep(10 * time.Second)
		if _, err := stalled.Fetch(t.Context(), FetchRequest{Epoch: stalled.state.Epoch()}); err == nil || stalled.Leads() || stalled.Leader() != next.q.Leader() {
			t.Errorf("the old leader serves a fetch with %v and reports leader %v, want %v", err, stalled.Leader(), next.q.Leader())
		}
		release()
		c.within(time.Second, "it catches up", func() bool { return stalled.Image().TopicByID(metatest.TopicID(21)) != nil })
		c.awaitSame(c.leader())
		if err := stalled.Stalled(); err != nil || !next.q.Leads() {
			t.Errorf("after the recovery: Stalled() = %v, leader %v", err, stalled.Leader())
		}
	})
}

// If no voter accepts the handover, the followers elect a leader because the heartbeats stop.
func TestHungLeaderFallsSilent(t *testing.T) {
	withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
		first, second := blockSubscriber(c.followers[0].q), blockSubscriber(c.followers[1].q)
		mustPropose(t, c.first.q, metatest.TopicRecords(10)...)
		time.Sleep(time.Second)
		defer metatest.Hang(c.first.fs, "")()
		proposeLater(c.first.q, 11)
		time.Sleep(3 * time.Second)
		first()
		second()
		c.successor(2 * time.Second)
	})
}

// A follower whose disk hangs stops no commit, does not accumulate connections, and catches up when the disk responds.
func TestFollowerWithHungDisk(t *testing.T) {
	withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
		stalled, leader := c.followers[0].q, c.first.q.Leader()
		release := metatest.Hang(c.followers[0].fs, "")
		defer release()
		c.createTopics(c.first.id, 10, 15)
		time.Sleep(30 * time.Second)
		stalled.link.mu.Lock()
		open := len(stalled.link.conns)
		stalled.link.mu.Unlock()
		if open > 4*idleMax || stalled.Stalled() == nil || stalled.Leader() != leader {
			t.Errorf("%d connections, Stalled() = %v, leader %v", open, stalled.Stalled(), stalled.Leader())
		}
		release()
		c.within(time.Second, "it catches up", func() bool { return stalled.Image().TopicByID(metatest.TopicID(14)) != nil })
		if now := c.first.q.Leader(); now != leader {
			t.Errorf("the leader changed from %v to %v", leader, now)
		}
	})
}

// Readers do not wait for a sync of quorum-state or of a truncation. If one did, virtual time would stop.
func TestReadersPassHungSyncs(t *testing.T) {
	for _, suffix := range []string{"quorum-state.tmp", logSuffix} {
		withVoters(t, quickTuning, threeVoters, func(t *testing.T, c *linkedCluster) {
			old := c.first
			old.host.Kill()
			c.network.Partition(nameOf(old.id))
			if err := <-proposeLater(old.q, 10); !errors.Is(err, ErrNotLeader) {
				t.Fatal(err)
			}
			next := c.successor(time.Second)
			release := metatest.Hang(old.fs, suffix)
			defer release()
			c.network.Heal()
			old.listen(c.cluster)
			c.within(5*time.Second, "it stalls and knows the leader", func() bool { return old.q.Stalled() != nil && old.q.Leader() == next.q.Leader() })
			if _, err := old.q.RemovedTopics(map[uuid.UUID]bool{metatest.TopicID(0): true}); err != nil {
				t.Error(err)
			}
			release()
			c.awaitSame(c.leader())
		})
	}
}

// The only voter reports a hung disk, and completes the proposal when the disk responds.
func TestStandaloneWithHungDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		q := mustOpen(t, options(fsys, dir))
		defer mustClose(t, q)
		synctest.Wait()
		release := metatest.Hang(fsys, "")
		result := proposeLater(q, 1)
		time.Sleep(standaloneDiskDeadline - time.Second)
		early := q.Stalled()
		time.Sleep(2 * time.Second)
		late := q.Stalled()
		release()
		if err := <-result; err != nil || early != nil || late == nil || q.Stalled() != nil {
			t.Errorf("proposal: %v; Stalled() before the deadline %v, after it %v, at the end %v", err, early, late, q.Stalled())
		}
	})
}

// A leader whose disk is full transfers its leadership without waiting for any timeout.
func TestLeaderWithFullDisk(t *testing.T) {
	withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
		c.first.fs.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite {
				return syscall.ENOSPC
			}
			return nil
		})
		result := proposeLater(c.first.q, 10)
		next := c.successor(500 * time.Millisecond)
		if err := <-result; !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("the proposal: %v", err)
		}
		c.createTopics(next.id, 20, 22)
	})
}

// The failed write and the monitor both start a transfer. If each asked another voter, the vote would be split.
func TestConcurrentTransfers(t *testing.T) {
	for range 10 {
		withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
			q := c.first.q
			epoch := q.Leader().Epoch
			q.store.Fail(syscall.ENOSPC)
			var transfers sync.WaitGroup
			defer transfers.Wait()
			for range 8 {
				transfers.Go(func() { q.abdicate(syscall.ENOSPC) })
			}
			next := c.successor(500 * time.Millisecond)
			if got := next.q.Leader().Epoch; got != epoch+1 {
				t.Errorf("the successor leads in epoch %d, want %d", got, epoch+1)
			}
		})
	}
}

// A leader that commits but cannot apply, because the disk of a log directory hangs, also resigns.
func TestLeaderWithBlockedSubscriber(t *testing.T) {
	withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
		release := blockSubscriber(c.first.q)
		defer release()
		result := proposeLater(c.first.q, 10)
		next := c.successor(11 * time.Second)
		c.createTopics(next.id, 20, 22)
		release()
		if err := <-result; err != nil {
			t.Errorf("the proposal that was committed: %v", err)
		}
		c.awaitSame(next.id)
	})
}

// The fetch timeout, and not the election timeout, decides how much silence ends a leadership.
func TestFetchTimeout(t *testing.T) {
	for _, tuning := range []Tuning{{}, {FetchTimeout: 10 * time.Second}, {ElectionTimeout: MinTimeout}} {
		withVoters(t, tuning, threeVoters, func(t *testing.T, c *linkedCluster) {
			timeout, before := tuning.withDefaults().FetchTimeout, c.first.q.Leader()
			for range 3 {
				c.network.Partition(nameOf(c.first.id))
				time.Sleep(timeout * 7 / 10)
				c.network.Heal()
				time.Sleep(time.Second)
			}
			if now := c.first.q.Leader(); now != before {
				t.Fatalf("%+v: short interruptions changed the leader from %v to %v", tuning, before, now)
			}
			c.network.Partition(nameOf(c.first.id))
			c.successor(timeout + 300*time.Millisecond)
			c.within(300*time.Millisecond, "the old leader steps down", func() bool { return !c.first.q.Leads() })
		})
	}
}

// Voters without a leader request votes after each election timeout, however long the fetch timeout is.
func TestElectionTimeout(t *testing.T) {
	withVoters(t, Tuning{FetchTimeout: 20 * time.Second}, threeVoters, func(t *testing.T, c *linkedCluster) {
		lagging, ahead := c.followers[0], c.followers[1]
		lagging.kill(c.cluster)
		c.createTopics(c.first.id, 10, 11)
		c.first.kill(c.cluster)
		ahead.kill(c.cluster)
		ahead.start(c.cluster)
		time.Sleep(3 * time.Second) // its first pre-vote fails
		lagging.start(c.cluster)
		c.successor(2100 * time.Millisecond)
	})
}

// A leader that is deposed and removed from the voters while its disk hangs receives no more requests. It must stop
// reporting its successor as the leader, because only a controller without a leader asks to be sent the log again.
func TestRemovedVoterForgetsSilentLeader(t *testing.T) {
	withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
		stalled := c.first.q
		release := metatest.Hang(c.first.fs, "")
		defer release()
		proposeLater(stalled, 10)
		next := c.successor(2500 * time.Millisecond)
		c.within(time.Second, "the old leader hears of the new one", func() bool { return stalled.Leader() == next.q.Leader() })
		if err := next.q.raft.RemoveServer(raft.ServerID(metalog.AddressOf(c.first.id)), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		release()
		time.Sleep(5 * time.Second)
		if got := stalled.Leader(); got.ID != metalog.NoNode || got.Epoch != next.q.Leader().Epoch {
			t.Errorf("the removed voter reports leader %v, want none in epoch %d", got, next.q.Leader().Epoch)
		}
	})
}
