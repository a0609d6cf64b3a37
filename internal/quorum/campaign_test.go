package quorum

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// Two voters are restored from a backup, and the leader dies after its first heartbeat to them. They are a majority,
// but have seen that they lack committed metadata, so they wait for a voter that has it.
func TestOutdatedVotersDoNotCampaign(t *testing.T) {
	f := func(name string, seenDuringCampaign bool) {
		t.Run(name, func(t *testing.T) {
			withFastVoters(t, threeVoters, func(t *testing.T, c *fastCluster) {
				backups := map[int32]*vfs.Mem{}
				for _, n := range c.followers {
					backups[n.id] = n.fs.CrashClone(nil)
				}
				c.createTopics(c.first.id, 1, 2)
				seen := &sighting{Address: nameOf(c.first.id) + listenAt, Summary: c.first.q.Summary()}
				heartbeat := raft.AppendEntriesRequest{RPCHeader: c.first.q.header(), Term: uint64(c.before.Epoch)}
				c.network.Partition(nameOf(c.first.id))
				for _, n := range c.followers {
					n.kill(c.cluster)
					n.fs = backups[n.id]
				}
				c.first.kill(c.cluster)
				c.network.Heal()
				c.network.Partition(nameOf(c.followers[0].id)) // no campaign gets a majority yet
				for _, n := range c.followers {
					n.start(c.cluster)
					if !seenDuringCampaign {
						n.q.admission.seen.Store(seen)
					}
					n.q.network.betweenRequests(func() {
						rpc := raft.RPC{Command: new(heartbeat), RespChan: make(chan raft.RPCResponse, 1)}
						if err := n.q.network.route(rpc); err != nil {
							t.Error(err)
						}
					})
					n.q.network.watch.doubt()
				}
				if seenDuringCampaign {
					for _, n := range c.followers {
						n.q.network.watch.deaths <- loss{n.q.announced.Load(), causeDeath}
						c.await("a campaign", func() bool { return n.q.network.watch.campaign.Load() != nil })
						n.q.admission.seen.Store(seen)
					}
				}
				c.network.Heal()
				time.Sleep(10 * time.Second)
				for _, n := range c.followers {
					if term := n.q.raft.CurrentTerm(); term != heartbeat.Term {
						t.Fatalf("node %d has taken part in an election in epoch %d:\n%s", n.id, term, c.log.String())
					}
				}
				c.first.start(c.cluster)
				leader := c.leader()
				c.awaitSame(leader)
				if c.nodes[leader].q.Image().TopicByID(metatest.TopicID(1)) == nil {
					t.Error("a committed topic is lost")
				}
			})
		})
	}
	f("seen before the campaign", false)
	f("seen during the campaign", true)
}
