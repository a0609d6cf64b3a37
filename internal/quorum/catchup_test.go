package quorum

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
)

func catchUpWithin(t *testing.T, limit time.Duration, q, leader *Quorum) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return q.CatchUp(ctx, direct{leader})
}

func TestCatchUpWaitsForSubscribers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk, dir := metatest.MemDir(t)
		leader := openLeader(t, disk, dir)
		defer mustClose(t, leader)
		disk, dir = metatest.MemDir(t)
		observer := openObserver(t, disk, dir, direct{leader})
		defer mustClose(t, observer)
		var seen atomic.Int64
		observer.Subscribe(func(img *metadata.Image, _ *metadata.Delta) {
			time.Sleep(time.Second)
			seen.Store(int64(img.NumTopics()))
		})
		proposeTopics(t, leader, 0, 1)
		if err := catchUpWithin(t, time.Second/2, observer, leader); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("while a subscriber is busy: got %v, want a timeout", err)
		}
		if err := catchUpWithin(t, time.Minute, observer, leader); err != nil || seen.Load() != 1 {
			t.Errorf("the subscriber has seen %d topics, want 1; %v", seen.Load(), err)
		}
	})
}

// The log then ends with batches that no subscriber sees.
func TestCatchUpAfterElection(t *testing.T) {
	withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
		c.createTopics(c.first.id, 10, 11)
		c.first.kill(c.cluster)
		leader := c.cluster.nodes[c.leader()].q
		for _, n := range c.followers {
			if err := catchUpWithin(t, time.Second, n.q, leader); err != nil {
				t.Errorf("node %d: %v", n.id, err)
			}
		}
	})
}

// A leader that wakes from a pause still leads for a moment, and its contacts are old.
func TestCatchUpDistrustsLeaderWithoutMajority(t *testing.T) {
	withVoters(t, Tuning{}, threeVoters, func(t *testing.T, c *linkedCluster) {
		leader, follower := c.first.q, c.followers[0].q
		if _, err := follower.highWatermark(t.Context(), direct{leader}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		contacts := &leader.network.contacts
		contacts.mu.Lock()
		for voter, at := range contacts.followed {
			contacts.followed[voter] = at.Add(-3 * time.Second)
		}
		contacts.mu.Unlock()
		if _, err := follower.highWatermark(t.Context(), direct{leader}); !errors.Is(err, errNoHighWatermark) {
			t.Errorf("got %v, want %v", err, errNoHighWatermark)
		}
	})
}

func TestMajorityOfContacts(t *testing.T) {
	var c contacts
	long := time.Now().Add(-time.Hour)
	for id := range int32(4) {
		c.recordFollower(metalog.AddressOf(id), long.Add(time.Duration(id)*time.Second))
	}
	c.recordFollower(metalog.AddressOf(3), long) // a late response
	f := func(want time.Time, voters ...int32) {
		t.Helper()
		if got := c.majority(voters, 9); !got.Equal(want) {
			t.Errorf("voters %v: got %v, want %v", voters, got, want)
		}
	}
	f(long.Add(time.Second), 9, 1)
	f(long.Add(3*time.Second), 9, 1, 3)
	f(long.Add(2*time.Second), 9, 1, 2, 3)
	f(long.Add(2*time.Second), 9, 0, 1, 2, 3)
	f(time.Time{}, 9, 3, 7, 8) // two have never responded
}
