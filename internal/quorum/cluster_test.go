package quorum

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

// A cluster is a multi-node quorum over raft's in-memory transport. It runs in virtual time.
type cluster struct {
	t     *testing.T
	ids   []int32
	rng   *rand.Rand
	nodes map[int32]*voterNode

	network *memnet.Network // set by newLinked
}

type voterNode struct {
	fs        *vfs.Mem
	dir       string
	q         *Quorum // nil while the node is down
	transport *raft.InmemTransport
	deleted   []string // topics whose deletion a subscriber has seen
}

func newCluster(t *testing.T, ids ...int32) *cluster {
	c := &cluster{t: t, ids: ids, rng: rand.New(rand.NewPCG(1, uint64(len(ids)))), nodes: map[int32]*voterNode{}}
	for _, id := range ids {
		n := new(voterNode)
		n.fs, n.dir = metatest.MemDir(t)
		c.nodes[id] = n
	}
	return c
}

func (c *cluster) start(ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		n := c.nodes[id]
		_, n.transport = raft.NewInmemTransportWithTimeout(metalog.AddressOf(id), time.Second)
		o := options(n.fs, n.dir)
		o.NodeID, o.SnapshotBytes = id, 4<<10
		o.peers = &peers{Tuning: quickTuning.withDefaults(), voters: c.ids, transport: n.transport, trailing: 4}
		q, err := Open(o)
		if err != nil {
			c.t.Fatal(err)
		}
		n.q, n.deleted = q, nil
		q.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
			for _, topic := range d.DeletedTopics {
				n.deleted = append(n.deleted, topic.Name)
			}
		})
		c.connect(id)
	}
}

// connect connects a node to all running nodes.
func (c *cluster) connect(id int32) {
	for other, n := range c.nodes {
		if other != id && n.q != nil {
			n.transport.Connect(metalog.AddressOf(id), c.nodes[id].transport)
			c.nodes[id].transport.Connect(metalog.AddressOf(other), n.transport)
		}
	}
}

// isolate disconnects a node from the others. The node keeps running.
func (c *cluster) isolate(id int32) {
	for _, n := range c.nodes {
		if n.transport != nil {
			n.transport.Disconnect(metalog.AddressOf(id))
		}
	}
	c.nodes[id].transport.DisconnectAll()
}

// crash stops a node and loses some of its unsynced writes.
func (c *cluster) crash(id int32) {
	c.t.Helper()
	n := c.nodes[id]
	clone := n.fs.CrashClone(c.rng)
	c.isolate(id)
	mustClose(c.t, n.q)
	n.q, n.fs = nil, clone
}

func (c *cluster) stop() {
	for _, n := range c.nodes {
		if n.q != nil {
			mustClose(c.t, n.q)
		}
	}
}

// await waits until a condition holds.
func (c *cluster) await(what string, condition func() bool) {
	c.t.Helper()
	for range 3000 {
		synctest.Wait()
		if condition() {
			return
		}
		time.Sleep(20 * time.Millisecond) // virtual time
	}
	for id, n := range c.nodes {
		if n.q != nil {
			c.t.Logf("node %d: %v, %v", id, n.q.raft.Stats(), n.q.store.Err())
		}
	}
	c.t.Fatalf("timed out waiting for: %s", what)
}

// leader waits until all running nodes agree on a leader that accepts proposals.
func (c *cluster) leader() (leader int32) {
	c.t.Helper()
	c.await("a leader that all nodes know", func() bool {
		var epoch int32
		leader = metalog.NoNode
		for _, n := range c.nodes {
			if n.q == nil {
				continue
			}
			reported := n.q.Leader()
			id, e := reported.ID, reported.Epoch
			if leader == metalog.NoNode {
				leader, epoch = id, e
			}
			if id == metalog.NoNode || id != leader || e != epoch {
				return false
			}
		}
		return c.nodes[leader].q != nil && c.nodes[leader].q.raft.State() == raft.Leader && c.nodes[leader].q.Leads()
	})
	return leader
}

// awaitSame waits until all running nodes have the same image and log as the given node.
func (c *cluster) awaitSame(of int32) {
	c.t.Helper()
	want := metatest.StateOf(c.nodes[of].q.Image())
	c.await("the same image", func() bool {
		for _, n := range c.nodes {
			if n.q != nil && (!slices.Equal(metatest.StateOf(n.q.Image()), want) || n.q.NextOffset() != c.nodes[of].q.NextOffset()) {
				return false
			}
		}
		return true
	})
	for id, n := range c.nodes {
		if n.q == nil {
			continue
		}
		from := max(n.q.log.StartOffset(), c.nodes[of].q.log.StartOffset())
		a, b := metatest.LogBytes(c.t, n.fs, n.dir, from), metatest.LogBytes(c.t, c.nodes[of].fs, c.nodes[of].dir, from)
		if !bytes.Equal(a, b) {
			c.t.Errorf("from offset %d on node %d has %d bytes that differ from %d of node %d", from, id, len(a), len(b), of)
		}
		checkIndexes(c.t, n.q, c.nodes[of].q)
	}
}

// checkIndexes checks that two logs have the same entry at each index that both have.
func checkIndexes(t *testing.T, a, b *Quorum) {
	t.Helper()
	first, last := uint64(0), uint64(0)
	for _, q := range []*Quorum{a, b} {
		f, _ := q.log.FirstIndex()
		l, _ := q.log.LastIndex()
		if l == 0 {
			return // the snapshot covers the whole log
		}
		first = max(first, f)
		if last == 0 || l < last {
			last = l
		}
	}
	for index := first; index <= last; index++ {
		var x, y raft.Log
		if err := errors.Join(a.log.GetLog(index, &x), b.log.GetLog(index, &y)); err != nil {
			t.Error(err)
		}
		if x.Term != y.Term || x.Type != y.Type || !bytes.Equal(x.Data, y.Data) || !bytes.Equal(x.Extensions, y.Extensions) {
			t.Errorf("entry %d is %v of term %d on node %d, and %v of term %d on node %d", index, x.Type, x.Term, a.opts.NodeID, y.Type, y.Term, b.opts.NodeID)
		}
	}
}

// createTopics creates topics [from, to) and deletes all but the last.
func (c *cluster) createTopics(id int32, from, to int) {
	c.t.Helper()
	for n := from; n < to; n++ {
		mustPropose(c.t, c.nodes[id].q, metatest.TopicRecords(n)...)
		if n < to-1 {
			mustPropose(c.t, c.nodes[id].q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(n)})
		}
	}
}

// Three voters elect a leader and keep identical logs. A follower catches up from a snapshot after the log before it
// was removed, and committed records survive a crash of the leader.
func TestThreeVoters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 2, 3)
		defer c.stop()
		c.start(1, 2, 3)
		first := c.leader()
		c.createTopics(first, 0, 5)
		c.awaitSame(first)
		if s := readQuorumState(t, c.nodes[first].fs, c.nodes[first].dir); s.LeaderID != first {
			t.Errorf("the leader's quorum-state is %+v: Kafka would become a candidate in the same epoch", s)
		}

		follower := c.ids[first%3] // not the leader
		if err := tryPropose(c.nodes[follower].q, metatest.TopicRecords(300)...); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a follower returns %v, want ErrNotLeader", err)
		}
		c.isolate(follower)
		mustPropose(t, c.nodes[first].q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(4)})
		c.createTopics(first, 5, 60)
		c.await("the log before the snapshot is removed", func() bool { return c.nodes[first].q.log.StartOffset() > 30 })
		c.connect(follower)
		first = c.leader()
		c.awaitSame(first)
		if got := c.nodes[follower].deleted; !slices.Contains(got, "topic-4") {
			t.Errorf("the subscriber of a node that got a snapshot saw the deletion of %v, want topic-4 among them", got)
		}
		if start := c.nodes[follower].q.log.StartOffset(); start == 0 {
			t.Error("the follower's log begins at 0: it got no snapshot")
		}
		c.crash(follower)
		c.createTopics(first, 60, 90)
		c.start(follower)
		c.leader()
		c.awaitSame(first)

		before := c.nodes[first].q.Image()
		c.crash(first)
		second := c.leader()
		if second == first {
			t.Fatal("the leader that crashed still leads")
		}
		if got := c.nodes[second].q.Image(); !slices.Equal(metatest.StateOf(got), metatest.StateOf(before)) {
			t.Error("records that were committed before the leader crashed are lost")
		}
		c.createTopics(second, 90, 95)
		c.start(first)
		c.leader()
		c.awaitSame(second)
		c.restartAll()
		third := c.leader()
		c.createTopics(third, 95, 100)
		c.awaitSame(third)
		checkLeaderChange(t, c.nodes[third].q, c.ids)
	})
}

// restartAll stops all nodes at once and starts them again.
func (c *cluster) restartAll() {
	c.t.Helper()
	for _, id := range c.ids {
		c.crash(id)
	}
	c.start(c.ids...)
}

// checkLeaderChange checks that the newest LeaderChange lists the voters and those that voted for the leader.
func checkLeaderChange(t *testing.T, q *Quorum, voters []int32) {
	t.Helper()
	first, _ := q.log.FirstIndex()
	last, _ := q.log.LastIndex()
	for index := last; index >= max(first, 1); index-- {
		var log raft.Log
		if err := q.log.GetLog(index, &log); err != nil {
			t.Fatal(err)
		}
		if log.Type != raft.LogNoop {
			continue
		}
		m := metadata.NewLeaderChangeMessage()
		for r, err := range record.Batch(log.Data).Records() {
			if err := errors.Join(err, metadata.DecodeControl(r.Value, m)); err != nil {
				t.Fatal(err)
			}
			break
		}
		if len(m.Voters) != len(voters) || len(m.GrantingVoters) < 2 || m.LeaderID != q.opts.NodeID || m.RaftIndex != int64(index) {
			t.Errorf("LeaderChange at index %d: %+v", index, m)
		}
		return
	}
}

// An isolated leader truncates its uncommitted entries when it rejoins, even if the other voters have a snapshot past
// the point of divergence.
func TestDeposedLeader(t *testing.T) {
	for _, far := range []bool{false, true} {
		t.Run(fmt.Sprintf("snapshot=%t", far), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t, 1, 2, 3)
				defer c.stop()
				c.start(1, 2, 3)
				first := c.leader()
				c.createTopics(first, 0, 3)
				c.awaitSame(first)
				c.isolate(first)
				lost := c.nodes[first].q
				for range 200 { // none of these is committed
					lost.raft.Apply(mustBatch(t, int32(lost.raft.CurrentTerm()), metatest.TopicRecords(200)), 0)
				}
				c.await("the isolated leader steps down", func() bool { return lost.raft.State() != raft.Leader })
				if err := tryPropose(lost, metatest.TopicRecords(201)...); !errors.Is(err, ErrNotLeader) {
					t.Errorf("an isolated leader returns %v, want ErrNotLeader", err)
				}
				end := lost.NextOffset()
				second := first
				c.await("another node leads", func() bool {
					for _, id := range c.ids {
						if n := c.nodes[id]; id != first && n.q.raft.State() == raft.Leader && n.q.Leads() {
							second = id
						}
					}
					return second != first
				})
				if far {
					c.createTopics(second, 3, 60)
					c.await("the log before the snapshot is removed", func() bool { return c.nodes[second].q.log.StartOffset() > 30 })
				} else {
					c.createTopics(second, 3, 5)
				}
				if got := c.nodes[second].q.NextOffset(); got >= end {
					t.Fatalf("the new log ends at %d, not before the lost one at %d", got, end)
				}
				c.connect(first)
				c.leader()
				c.awaitSame(second)
				if lost.Image().TopicByID(metatest.TopicID(200)) != nil {
					t.Error("an uncommitted topic is in the image")
				}
				c.crash(first)
				c.start(first)
				c.leader()
				c.awaitSame(second)
				if e := c.nodes[first].q.Inspection(); len(e.EndOffsets) > 0 {
					t.Errorf("truncated entries are reported as lost: %+v", e.EndOffsets)
				}
			})
		})
	}
}

func mustBatch(t testing.TB, epoch int32, records []metadata.Record) []byte {
	t.Helper()
	b, err := metalog.ProposedBatch(records, metadata.LevelCurrent, epoch, time.Now().UnixMilli())
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Voters that are stored in the log come from the bootstrap checkpoint, change through a KRAFT_VOTERS entry, and
// survive a restart and a snapshot.
func TestVotersInTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 2, 3)
		defer c.stop()
		for _, id := range c.ids {
			formatVoters(t, c.nodes[id], 1, 2, 3)
		}
		c.start(1, 2, 3)
		leader := c.leader()
		gone := c.ids[leader%3]
		stays := c.ids[(leader+1)%3]
		c.nodes[leader].q.log.StageVoters(voterInfo(gone, 7))
		if err := c.nodes[leader].q.raft.RemoveServer(raft.ServerID(metalog.AddressOf(gone)), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		c.createTopics(leader, 0, 2)
		c.crash(gone)
		want := []int32{min(leader, stays), max(leader, stays)}
		check := func(when string) {
			t.Helper()
			for _, id := range want {
				q := c.nodes[id].q
				if got := slices.Sorted(slices.Values(q.log.VoterIDs())); !slices.Equal(got, want) {
					t.Errorf("%s: node %d has the voters %v, want %v", when, id, got, want)
				}
				for _, v := range q.log.Voters().Voters {
					if v.VoterDirectoryID != voterInfo(v.VoterID, 1).DirectoryID || len(v.Endpoints) != 1 {
						t.Errorf("%s: VotersRecord has lost the details of node %d: %+v", when, v.VoterID, v)
					}
				}
			}
		}
		restart := func() {
			for _, id := range want {
				c.crash(id)
			}
			c.start(want...)
		}
		c.leader()
		c.awaitSame(leader)
		check("changed")
		restart()
		leader = c.leader()
		check("after a restart")
		c.createTopics(leader, 2, 40)
		c.await("the log before the snapshot is removed", func() bool { return c.nodes[leader].q.log.StartOffset() > 20 })
		c.awaitSame(leader)
		restart()
		leader = c.leader()
		check("in a snapshot")

		// The removed voter returns, receives a snapshot and is added again.
		c.start(gone)
		c.nodes[leader].q.log.StageVoters(voterInfo(gone, 1))
		if err := c.nodes[leader].q.raft.AddVoter(raft.ServerID(metalog.AddressOf(gone)), metalog.AddressOf(gone), 0, 0).Error(); err != nil {
			t.Fatal(err)
		}
		want = c.ids
		c.createTopics(leader, 40, 42)
		c.leader()
		c.awaitSame(leader)
		check("after joining")
		checkVote(t, c)
	})
}

// voterInfo returns the details of a voter.
func voterInfo(id int32, directory byte) VoterInfo {
	return VoterInfo{
		NodeID: id, DirectoryID: uuid.UUID{byte(id), directory},
		Endpoints: []metadata.Endpoint{{Name: "CONTROLLER", Host: "h", Port: uint16(id)}},
	}
}

// formatVoters writes the same checkpoint as kafka-storage format --initial-controllers.
func formatVoters(t *testing.T, n *voterNode, ids ...int32) {
	t.Helper()
	var voters []VoterInfo
	for _, id := range ids {
		voters = append(voters, voterInfo(id, 1))
	}
	b, err := metalog.BootstrapCheckpoint(DefaultRecords(), voters, 1)
	if err := errors.Join(err, vfs.MkdirAll(n.fs, metatest.LogDir(n.dir), 0o755), n.fs.SyncDir(n.dir)); err != nil {
		t.Fatal(err)
	}
	metatest.OverwriteFile(t, n.fs, filepath.Join(metatest.LogDir(n.dir), checkpoint.SnapshotID(0, 0)+checkpoint.SnapshotSuffix), b)
}

// A quorumState is the fields of quorum-state that tests check.
type quorumState struct {
	LeaderID, LeaderEpoch, VotedID int32
	VotedDirectoryID               string
	DataVersion                    int `json:"data_version"`
}

func readQuorumState(t *testing.T, fsys vfs.FS, dir string) (s quorumState) {
	t.Helper()
	b, err := vfs.ReadFile(fsys, filepath.Join(metatest.LogDir(dir), checkpoint.QuorumState), 1<<20)
	if err := errors.Join(err, json.Unmarshal(b, &s)); err != nil {
		t.Fatal(err)
	}
	return s
}

// checkVote checks that each vote in quorum-state has the candidate's directory id.
func checkVote(t *testing.T, c *cluster) {
	t.Helper()
	for id, n := range c.nodes {
		if s := readQuorumState(t, n.fs, n.dir); s.VotedID != metalog.NoNode && s.VotedDirectoryID != voterInfo(s.VotedID, 1).DirectoryID.String() {
			t.Errorf("node %d: %+v", id, s)
		}
	}
}

func tryPropose(q *Quorum, records ...metadata.Record) error {
	_, err := propose(context.Background(), q, records)
	return err
}

// While three voters crash, restart and are isolated, every acknowledged proposal ends up on all of them exactly once,
// and their logs are identical.
func TestThreeVotersWithFaults(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t, 1, 2, 3)
				defer c.stop()
				c.rng = rand.New(rand.NewPCG(seed, 3))
				c.start(1, 2, 3)
				c.leader()
				acknowledged := map[int]bool{}
				for n := range 60 {
					for id, node := range c.nodes {
						if node.q != nil && node.q.Leads() && c.tryFor(id, metatest.TopicRecords(n)) {
							acknowledged[n] = true
							break
						}
					}
					c.injectFault()
				}
				for _, id := range c.ids {
					if c.nodes[id].q == nil {
						c.start(id)
					}
					c.connect(id)
				}
				leader := c.leader()
				c.createTopics(leader, 100, 102)
				c.awaitSame(leader)
				for n := range acknowledged {
					if c.nodes[leader].q.Image().TopicByID(metatest.TopicID(n)) == nil {
						t.Errorf("topic %d was acknowledged and is lost", n)
					}
				}
				t.Logf("%d of 60 acknowledged, epoch %d", len(acknowledged), c.nodes[leader].q.state.Epoch())
			})
		})
	}
}

// tryFor proposes records, and reports whether they were committed within two seconds.
func (c *cluster) tryFor(id int32, records []metadata.Record) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	_, err := propose(ctx, c.nodes[id].q, records)
	return err == nil
}

// injectFault injects or heals at most one random fault.
func (c *cluster) injectFault() {
	id := c.ids[c.rng.IntN(len(c.ids))]
	n := c.nodes[id]
	switch c.rng.IntN(8) {
	case 0, 1:
		if n.q != nil {
			c.crash(id)
		} else {
			c.start(id)
		}
	case 2:
		if n.q != nil {
			c.isolate(id)
		}
	case 3, 4:
		if n.q != nil {
			c.connect(id)
		}
	}
	time.Sleep(time.Duration(c.rng.IntN(1500)) * time.Millisecond)
}
