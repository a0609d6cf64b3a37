package quorum

import (
	"testing"
	"time"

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
