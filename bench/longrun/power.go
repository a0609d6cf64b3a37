//go:build linux

package main

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"os"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// unsyncedTime lies between the writeback of all files and a power loss. It includes a checkpoint of the high watermarks.
const unsyncedTime = 8 * time.Second

func (n *node) cutPower() error { return n.disk.CutPower() }

func (n *node) restorePower() error {
	return errors.Join(n.stop(syscall.SIGKILL), n.disk.RestorePower())
}

// cutNode cuts the power of one node. The other replicas have its unsynced records, so none may be lost.
func (r *run) cutNode(ctx context.Context) error {
	n := r.victim()
	if err := r.inject(ctx, "power loss of "+n.name, func() error { return n.cyclePower(ctx) }); err != nil {
		return err
	}
	return r.auditReplicas(ctx, n)
}

// cutStandby cuts the power of the standby's only node, which must copy its unsynced records again.
func (r *run) cutStandby(ctx context.Context) error {
	log.Print("injecting: power loss of the standby")
	return inTurn(ctx, r.standby.writeBack, r.standby.nodes[0].cyclePower)
}

// cyclePower cuts a node's power for some seconds, and counts the records that its disk loses.
func (n *node) cyclePower(ctx context.Context) error {
	r := n.cluster.run
	if err := freeze([]*node{n}); err != nil {
		return err
	}
	before, err := r.readEnds(n)
	if err := errors.Join(err, n.cutPower(), backoff.Sleep(ctx, r.seconds(1, 12)), n.restorePower()); err != nil {
		return err
	}
	after, err := r.readEnds(n)
	if err != nil {
		return err
	}
	for p, end := range after {
		if end.seq > 0 { // otherwise the difference includes expired records
			r.unsynced[n.cluster] += before[p].seq - end.seq
		}
	}
	return n.start()
}

// cutClusters cuts the power of all nodes and of the standby in turn. These faults are outside of the fault phase, because
// their restarts would hide a leak.
func (r *run) cutClusters(ctx context.Context) error {
	for range 1 + *duration/time.Hour {
		for _, fault := range []func(*run, context.Context) error{(*run).cutDurable, (*run).cutStandby} {
			if err := r.round(ctx, fault); err != nil {
				return err
			}
		}
	}
	return nil
}

// cutDurable cuts the power of all nodes in durable mode, so nothing may be lost. The writeback is for idle partitions,
// whose earlier records the mode does not sync.
func (r *run) cutDurable(ctx context.Context) error {
	const key = "log.flush.interval.messages"
	if err := inTurn(ctx, r.main.step("configs", "set", "cluster", key+"=1"), r.main.writeBack); err != nil {
		return err
	}
	err := r.inject(ctx, "power loss of all nodes in durable mode", func() error {
		return inTurn(ctx, r.main.cutPower, r.main.restorePower, r.main.startInAnyOrder)
	})
	if err != nil {
		return err
	}
	return r.main.do(ctx, "configs", "delete", "cluster", key)
}

func (c *cluster) cutPower(context.Context) error {
	if err := freeze(c.nodes); err != nil {
		return err
	}
	return each(c.nodes, (*node).cutPower)
}

func (c *cluster) restorePower(context.Context) error { return each(c.nodes, (*node).restorePower) }

func (c *cluster) startInAnyOrder(ctx context.Context) error {
	for _, i := range c.random.Perm(len(c.nodes)) {
		if err := errors.Join(backoff.Sleep(ctx, c.seconds(0, 5)), c.nodes[i].start()); err != nil {
			return err
		}
	}
	return nil
}

// writeBack writes all files to the disks, and then half of the replicas once more, each at another time. The replicas of
// a partition then differ after a power loss, and a coordinator can be ahead of its partitions or behind them.
func (c *cluster) writeBack(ctx context.Context) error {
	var writes []func() error
	for _, n := range c.nodes {
		entries, err := os.ReadDir(n.data)
		if err := errors.Join(err, n.disk.WriteBackAll()); err != nil {
			return err
		}
		for _, entry := range entries {
			writes = append(writes, func() error { return n.disk.WriteBack(entry.Name()) })
		}
	}
	// The generator is separate, so that the number of files does not change the later faults of a seed.
	chosen := rand.New(rand.NewPCG(c.random.Uint64(), 0)).Perm(len(writes))[:len(writes)/2]
	for _, i := range chosen {
		if err := errors.Join(writes[i](), backoff.Sleep(ctx, unsyncedTime/time.Duration(len(chosen)))); err != nil {
			return err
		}
	}
	return nil
}

// loseSite cuts the power of all nodes with default settings, and of their clients. The standby takes over before the nodes
// return, because a mirror does not follow a source that has lost records.
func (r *run) loseSite(ctx context.Context) error {
	load, stopProducers := context.WithCancel(ctx)
	defer stopProducers()
	if err := r.produceTo(load, smallTopics); err != nil {
		return err
	}
	r.synced = r.ledger.acknowledged()
	if err := inTurn(ctx, r.recordCommits, r.checkStandby, r.main.writeBack, r.main.cutPower); err != nil {
		return err
	}
	stopProducers()
	r.killClients()
	r.producers.Wait()
	return r.failOver(ctx)
}

// restoreSite starts the main cluster and its clients again. Only the records that no disk has may be absent.
func (r *run) restoreSite(ctx context.Context) error {
	if err := r.main.restorePower(ctx); err != nil {
		return err
	}
	kept, err := r.main.storedEnds()
	if err != nil {
		return err
	}
	if err := inTurn(ctx, r.main.startInAnyOrder, r.main.awaitHealth, r.main.checkOffsets); err != nil {
		return err
	}
	r.ledger.forfeit(kept)
	return inTurn(ctx,
		func(ctx context.Context) error { return r.main.auditUpTo(ctx, kept.numbers()) },
		func(ctx context.Context) error { return r.startLoad(ctx, smallTopics) },
		r.stopLoad,
		func(ctx context.Context) error { return r.main.audit(ctx) })
}
