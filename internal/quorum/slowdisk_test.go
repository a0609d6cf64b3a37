package quorum

import (
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// The writes of one election may take longer than the election timeout and the request timeout.
func TestElectionOnSlowDisks(t *testing.T) {
	for _, delay := range []time.Duration{300 * time.Millisecond, 450 * time.Millisecond} {
		withFastVoters(t, threeVoters, func(t *testing.T, c *fastCluster) {
			for _, n := range c.nodes {
				n.fs.SetHook(func(op vfs.Op) error {
					if op.Kind == vfs.OpWrite || op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
						time.Sleep(delay)
					}
					return nil
				})
			}
			c.createTopics(c.first.id, 1, 2)
			time.Sleep(2 * time.Second)
			c.wantSameLeader()
			c.first.kill(c.cluster)
			c.wantSuccessor(30*delay, causeDeath)
		})
	}
}

// One slow sync makes a candidate's round long. The round must become short again once the disk is fast, because a voter with
// a shorter log cannot win in the candidate's place.
func TestFailedElectionAfterSlowSync(t *testing.T) {
	withFastVoters(t, []int32{1, 2}, func(t *testing.T, c *fastCluster) {
		other := c.followers[0]
		other.kill(c.cluster)
		c.first.fs.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync {
				time.Sleep(1900 * time.Millisecond)
			}
			return nil
		})
		if c.tryFor(c.first.id, metatest.TopicRecords(1)) {
			t.Fatal("one of two voters has committed a batch")
		}
		c.await("a candidate", func() bool { return c.first.q.raft.State() == raft.Candidate })
		time.Sleep(5 * time.Second) // the first round may still be a short one
		c.first.fs.SetHook(nil)

		other.start(c.cluster)
		other.fs.SetHook(func(op vfs.Op) error {
			if op.Kind.Changes() {
				return syscall.ENOSPC
			}
			return nil
		})
		c.await("a vote that cannot be stored", func() bool { return other.q.store.Err() != nil })
		other.fs.SetHook(nil)
		other.kill(c.cluster)
		other.start(c.cluster)

		began := time.Now()
		c.leader()
		if time.Since(began) > 8*time.Second {
			t.Errorf("the next election took %v of virtual time:\n%s", time.Since(began), c.log.String())
		}
	})
}
