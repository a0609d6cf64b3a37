//go:build linux

package main

import (
	"context"
	"errors"
	"log"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

func (n *node) cutPower() error { return n.disk.CutPower() }

func (n *node) restorePower() error {
	return errors.Join(n.stop(syscall.SIGKILL), n.disk.RestorePower())
}

// cutNode cuts the power of one node. No record may be lost.
func (r *run) cutNode(ctx context.Context) error {
	n := r.victim()
	if err := r.inject(ctx, "power loss of "+n.name, func() error { return n.cyclePower(ctx) }); err != nil {
		return err
	}
	return r.auditReplicas(ctx, n)
}

// cutStandby cuts the power of the standby's only node, which must then continue its copy.
func (r *run) cutStandby(ctx context.Context) error {
	log.Print("injecting: power loss of the standby")
	return r.standby.nodes[0].cyclePower(ctx)
}

// cyclePower cuts a node's power for some seconds.
func (n *node) cyclePower(ctx context.Context) error {
	r := n.cluster.run
	if err := freeze([]*node{n}); err != nil {
		return err
	}
	if err := errors.Join(n.cutPower(), backoff.Sleep(ctx, r.seconds(1, 12)), n.restorePower()); err != nil {
		return err
	}
	return n.start()
}

// cutClusters cuts the power of all nodes and of the standby in turn. These faults are outside of the fault phase, because
// their restarts would hide a leak.
func (r *run) cutClusters(ctx context.Context) error {
	for range 1 + *duration/time.Hour {
		for _, fault := range []func(*run, context.Context) error{(*run).cutAll, (*run).cutStandby} {
			if err := r.round(ctx, fault); err != nil {
				return err
			}
		}
	}
	return nil
}

// cutAll cuts the power of all nodes. No record may be lost.
func (r *run) cutAll(ctx context.Context) error {
	return r.inject(ctx, "power loss of all nodes", func() error {
		return inTurn(ctx, r.main.cutPower, r.main.restorePower, r.main.startInAnyOrder)
	})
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

// loseSite cuts the power of all nodes and of their clients. The standby takes over before the nodes return.
func (r *run) loseSite(ctx context.Context) error {
	load, stopProducers := context.WithCancel(ctx)
	defer stopProducers()
	if err := r.produceTo(load, smallTopics); err != nil {
		return err
	}
	r.synced = r.ledger.acknowledged()
	if err := inTurn(ctx, r.recordCommits, r.checkStandby, r.main.cutPower); err != nil {
		return err
	}
	stopProducers()
	r.killClients()
	r.producers.Wait()
	return r.failOver(ctx)
}

// restoreSite starts the main cluster and its clients again. Only records that were in flight may be absent.
func (r *run) restoreSite(ctx context.Context) error {
	if err := r.main.restorePower(ctx); err != nil {
		return err
	}
	inSegments, err := r.readEnds(r.main.nodes...)
	if err != nil {
		return err
	}
	if err := inTurn(ctx, r.main.startInAnyOrder, r.main.awaitHealth, r.main.checkOffsets); err != nil {
		return err
	}
	// The last records may have been only in the journals, which the startup has written to the segments.
	kept, err := r.main.storedEnds()
	if err != nil {
		return err
	}
	for p, end := range inSegments {
		if kept[p].seq < end.seq {
			return failf("the startup has removed the records %d to %d of %v", kept[p].seq, end.seq-1, p)
		}
	}
	r.ledger.interrupt(kept)
	return inTurn(ctx,
		func(ctx context.Context) error { return r.main.auditUpTo(ctx, kept.numbers()) },
		func(ctx context.Context) error { return r.startLoad(ctx, smallTopics) },
		r.stopLoad,
		func(ctx context.Context) error { return r.main.audit(ctx) })
}
