package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// The topics of the power cut. Each has one partition and default settings.
const (
	cutPlain     = "cut-plain"
	cutCompacted = "cut-compacted"
	cutSingle    = "cut-single"  // has one replica
	cutEmptied   = "cut-emptied" // its records have expired, and are deleted before the power fails
	cutTxns      = "cut-txns"

	// checkpointLag is how long an acknowledged offset may take to reach the high watermark checkpoint of its leader.
	checkpointLag = 6 * time.Second

	// syncLag is how long a record may take to reach the disk with background syncs.
	syncLag = 1100 * time.Millisecond
)

var cutTopics = []string{cutPlain, cutCompacted, cutSingle, cutEmptied, cutTxns}

// A powerCut is the last phase of a seed without durable mode. One node or all nodes lose their power under load, and with
// it acknowledged records. The other phases cannot allow that, so this one has its own topics, clients and checks.
type powerCut struct {
	*simulation
	ledger  cutLedger
	victims []*node
	absent  *node // it was shut down some seconds before the power failed, or nil
	torn    bool  // the disks keep random parts of the unsynced writes, and not just none
}

// cutPower checks that clients resume and the cluster becomes healthy without an operator, that no offset is
// assigned again, that no aborted record becomes visible, and that a replica fetches only what it has lost.
func (s *simulation) cutPower() {
	c := &powerCut{simulation: s, victims: s.nodes, torn: s.rng.IntN(3) == 0}
	c.ledger.init(s.checker.violate)
	c.ledger.syncs = !s.plan.lazy
	name := "power loss of all nodes without syncs"
	if s.rng.IntN(3) == 0 {
		name, c.victims = "power loss of one node without syncs", []*node{pick(s.rng, s.nodes)}
	} else if s.rng.IntN(2) == 0 && !s.plan.repairs { // self-repair would move the replicas of the absent node within seconds
		name, c.absent = name+", after one was shut down", pick(s.rng, s.nodes)
	}
	if !c.createTopics() {
		return
	}
	running, stop := context.WithCancel(s.ctx)
	defer stop()
	c.startClients(running)
	if !c.await("service before the power loss", serviceTimeout, func() error { return c.ledger.servedSince(time.Time{}) }) || !c.load() {
		return
	}
	s.faults[name]++
	s.logger.Info("FAULT "+name, "first", c.victims[0].id, "torn", c.torn)
	c.crash()
	restarted := time.Now()
	ok := c.await("service after the power loss", 2*recoveryTimeout, func() error {
		c.checkSetAside()
		return c.ledger.servedSince(restarted)
	})
	c.ledger.finish()
	ok = ok && c.await("the groups after the power loss", recoveryTimeout, c.ledger.consumed)
	if ok && c.insist("health after the power loss", recoveryTimeout, c.checkHealth) {
		c.await("the logs after the power loss", recoveryTimeout, c.checkLogs)
	}
}

func (c *powerCut) createTopics() bool {
	req := createRequest()
	for _, name := range cutTopics {
		t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
		replicas := (&injection{simulation: c.simulation, rng: c.rng}).drawReplicas()
		switch name {
		case cutCompacted:
			t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "cleanup.policy", Value: new("compact")}}
		case cutSingle:
			replicas = []int32{pick(c.rng, c.victims).id}
		}
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: "segment.ms", Value: new("604800000")})
		t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
		req.Topics = append(req.Topics, t)
	}
	return c.operate("creating the topics for a power loss", c.nodes[0], req)
}

// load runs the clients for some seconds, while the kernel writes each file of the clients back at a time of its own.
func (c *powerCut) load() bool {
	for _, n := range c.nodes {
		writeBack(n.Disk, "/data", func(string) bool { return true })
	}
	if c.absent != nil {
		c.absent.down, c.absent.process.stopping = true, true
		c.absent.process.terminate()
		c.await("shutdown", serviceTimeout, c.absent.isDown)
	}
	for until := time.Now().Add(checkpointLag + upTo(c.rng, faultMax)); time.Now().Before(until); c.step() {
		n := pick(c.rng, c.nodes)
		if c.rng.IntN(40) == 0 {
			writeBack(n.Disk, "/data", func(string) bool { return c.rng.IntN(4) == 0 })
		}
	}
	end := c.ledger.stopWriting(cutEmptied)
	req := deleteRecordsRequest(0, end)
	req.Topics[0].Topic = cutEmptied
	emptied := make(chan bool, 1)
	c.startClient(0, func(cl *client) {
		_, ok := retry(c.ctx, cl, req, 2, func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		emptied <- ok
	})
	return c.await("deleting all records", serviceTimeout, func() error {
		if len(emptied) == 0 {
			return errors.New("no response")
		}
		if <-emptied {
			c.ledger.deleted = end
		}
		return nil
	})
}

// writeBack syncs the chosen files below a directory.
func writeBack(disk *vfs.Mem, dir string, chosen func(name string) bool) {
	entries, _ := disk.ReadDir(dir) // a running broker may remove any file
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			writeBack(disk, name, chosen)
		} else if f, err := disk.OpenFile(name, os.O_RDWR, 0); err == nil {
			if chosen(name) {
				_ = f.Sync()
			}
			f.Close()
		}
	}
	_ = disk.SyncDir(dir)
}

// crash cuts the power. The nodes start again in any order.
func (c *powerCut) crash() {
	for _, n := range c.victims {
		var tear *rand.Rand
		if c.torn {
			tear = c.fork()
		}
		one := &injection{simulation: c.simulation, node: n, duration: upTo(c.rng, 3*time.Second)}
		one.unplug()
		n.kill()
		n.Disk, n.down = n.Disk.CrashClone(tear), true
		c.after(one.duration, func() { n.down = false })
	}
	c.ledger.powerFailed(len(c.victims) > 1)
}

// checkSetAside rejects a second copy of a log that has only lost its tail.
func (c *powerCut) checkSetAside() {
	for _, n := range c.nodes {
		if n.broker() == nil || c.torn {
			continue
		}
		for _, e := range n.broker().API().Logs.SetAsideEntries() {
			if slices.Contains(cutTopics, e.Topic) && e.Reason == discard.Rebuilt {
				c.checker.violate("node %d copies %v again after a power loss: %s", n.id, e.ID(), e.Detail)
			}
		}
	}
}

// checkHealth runs gregor cluster health. It ignores what earlier phases have set aside, which auditSetAside has checked.
func (c *powerCut) checkHealth(ctx context.Context) error {
	return c.withAdmin(ctx, c.addresses(), func(ctx context.Context, cl *admin.Client) error {
		h, err := cl.Health(ctx)
		if err != nil {
			return err
		}
		for _, p := range h.Problems {
			if p.Kind != admin.SetAsideData {
				return fmt.Errorf("%+v", p)
			}
		}
		return nil
	})
}

// checkLogs requires that all transactions have ended, that deleted records stay deleted, and that the power loss has made no
// node set records aside for an operator.
func (c *powerCut) checkLogs() error {
	for _, n := range c.nodes {
		if n.broker() == nil {
			return fmt.Errorf("node %d is down", n.id)
		}
		logs := n.broker().API().Logs
		for p, log := range logs.Logs() {
			switch o := log.Offsets(); {
			case o.LastStable < o.End && (p.Topic == cutTxns || p.Topic == topic.ConsumerOffsets):
				return fmt.Errorf("%v on node %d has the last stable offset %d and ends at %d", p, n.id, o.LastStable, o.End)
			case p.Topic == cutEmptied && o.LogStart < c.ledger.deleted:
				return fmt.Errorf("%v on node %d has the deleted offsets from %d to %d", p, n.id, o.LogStart, c.ledger.deleted)
			}
			for _, gap := range log.AcceptedGaps() {
				c.ledger.checkGap(p.Topic, gap.First, gap.End)
			}
		}
		for _, e := range logs.SetAsideEntries() {
			if e.Unserved() && !e.Time.Before(c.ledger.failedAt) && (strings.HasPrefix(e.Topic, "cut-") || topic.IsInternal(e.Topic)) {
				return fmt.Errorf("node %d has set aside %s: %s", n.id, e.Path, e.Detail)
			}
		}
	}
	return nil
}
