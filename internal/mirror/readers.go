package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/mirror/access"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// This file keeps a mirror from copying records to a topic that has more readers than its source, unless the definition
// allows that. Such a topic gets no copy, and an existing copy keeps its records and gets no new ones until the difference
// ends.

const (
	// compareSpacing limits how often small responses make a broker list the source's ACLs. It adds up to that much lag.
	compareSpacing = 200 * time.Millisecond
	// unspacedBytes is the size from which a response does not wait for compareSpacing, which would limit the throughput.
	unspacedBytes = partitionFetchBytes / 2

	// compareTimeout limits a comparison.
	compareTimeout = 10 * time.Second
)

// guardsReaders reports whether the mirror compares readers. The command of a restore does that itself.
func (v *mirrorView) guardsReaders() bool { return !v.AllowWiderAccess && !v.restores() }

// compareReaders is access.Syncer.CompareReaders, and starts or stops the partitions for which the result has changed.
func (l *link) compareReaders(ctx context.Context, spacing time.Duration) (*access.Readers, error) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	before := l.access.Readers()
	readers, err := l.access.CompareReaders(ctx, spacing)
	if err != nil {
		return nil, fmt.Errorf("cannot compare the source's ACLs with this cluster's: %w", err)
	}
	if readers != before {
		l.stale.Store(true)
		l.m.wake.notify()
	}
	return readers, nil
}

// compareReadersIfNeeded notices the changes of ACLs for the topics that get no records.
func (l *link) compareReadersIfNeeded() {
	v := l.view.Load()
	hasWork := len(v.led) > 0 || v.coordinator == l.m.o.NodeID
	if v.guardsReaders() && hasWork && !v.Paused && !v.Closed {
		l.compareReaders(l.ctx, 0) // after an error the earlier result stays, and a fetch reports it
	}
}

// widerRemedy returns the remedy for a topic of a stored mirror.
func (v *mirrorView) widerRemedy(w *acl.Widening) string {
	remedy := w.Remedy("run gregor mirror alter " + v.name + " --" + acl.WiderAccessFlag)
	if aclsWouldHelp(v.ACLs, w) {
		return "copy the source's ACLs with gregor mirror alter " + v.name + " --acls; or, " + remedy
	}
	return remedy
}

func aclsWouldHelp(copiesACLs bool, w *acl.Widening) bool {
	return !copiesACLs && w.Copy.Enforced && w.Original.Unknown == "" && !w.DropsLogin
}

// widerCopies reports the copies that get no records because of their readers.
func (c *check) widerCopies() {
	readers := c.l.access.Readers()
	names := c.v.namesWhere(func(t *topicView) bool {
		return t.state.ReadOnly() && c.selects(t.Name) && readers.Widening(t.Name) != nil
	})
	if len(names) == 0 {
		return
	}
	first := readers.Widening(names[0])
	cause := fmt.Sprintf("copies that get no new records, and whose earlier records stay readable: %s; %s", someOf(names), first.Cause())
	c.add(problem.MirrorAccessDiffers.New(cause, c.v.widerRemedy(first)), true)
}

// checkReaders rejects a definition whose topics would get more readers. A topic that is already a copy is only a
// warning, so that it does not prevent other changes of its mirror.
func (p *planner) checkReaders(ctx context.Context) {
	if p.c.Definition.AllowWiderAccess {
		return
	}
	m := &mirrorstate.Mirror{Definition: *p.c.Definition, SourceClusterID: p.md.ClusterID}
	readers, err := access.PlanReaders(ctx, p.m.accessOptions(p.c.Name, p.cluster), m)
	if err != nil {
		p.problem("cannot compare the source's ACLs with this cluster's: %v; try again, or add --%s", err, acl.WiderAccessFlag)
		return
	}
	var ofNew, ofCopies []*acl.Widening
	for _, t := range p.topics {
		own := mirrorstate.TopicOf(p.img, p.img.Topic(t.Name))
		switch w := readers.Widening(t.Name); {
		case w == nil:
		case own == nil || own.Mirror != p.c.Name:
			ofNew = append(ofNew, w)
		case own.ReadOnly():
			ofCopies = append(ofCopies, w)
		}
	}
	for _, text := range acl.Summarize(ofNew) {
		p.problem("%s", text)
	}
	for _, text := range acl.Summarize(ofCopies) {
		p.warn("a copy gets no new records: %s", text)
	}
	if len(ofNew) > 0 && aclsWouldHelp(m.ACLs, ofNew[0]) {
		p.warn("with --acls, the copies get the ACLs of the source")
	}
}

// guardReaders returns a connection that withholds the records of topics with more readers here than at the source.
func (l *link) guardReaders(broker int32, leader replica.Leader) replica.Leader {
	if !l.view.Load().guardsReaders() {
		return leader
	}
	return &guardedLeader{Leader: leader, link: l, broker: broker}
}

// A guardedLeader returns a record only after a comparison with ACLs that were read after the record was written. A
// Deny that precedes a record at the source therefore applies to it here.
type guardedLeader struct {
	replica.Leader
	link   *link
	broker int32 // of the source

	// cleared has a high watermark of each partition from before the last comparison. It is nil after an error, because
	// the source may have restarted with another authorizer, or reused offsets.
	cleared map[replica.PartitionID]int64
}

// Fetch implements replica.Leader.
func (g *guardedLeader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	resp, err := g.Leader.Fetch(ctx, q)
	if err == nil {
		err = g.check(ctx, resp)
	}
	if err != nil {
		g.cleared = nil
		return nil, err
	}
	return resp, nil
}

func (g *guardedLeader) check(ctx context.Context, resp *replica.LeaderResponse) error {
	size, hasNewer := 0, false
	for _, p := range resp.Partitions {
		if p.Err != nil || p.Diverging != nil {
			delete(g.cleared, p.PartitionID)
		}
		size += len(p.Records)
		hasNewer = hasNewer || endOf(p.Records) > g.cleared[p.PartitionID]
	}
	if hasNewer {
		if err := g.compare(ctx, resp, size); err != nil {
			return err
		}
	}
	readers := g.link.access.Readers()
	for _, p := range resp.Partitions {
		if len(p.Records) == 0 {
			continue
		}
		// The partition leaves this fetcher with the next assign, so the others lose only this response.
		if w := readers.Widening(g.link.nameOf(p.TopicID).name); w != nil {
			return fmt.Errorf("a response was dropped, because %s", w.Cause())
		}
	}
	return nil
}

// compare makes the link's Readers as new as a response with the given size needs them.
func (g *guardedLeader) compare(ctx context.Context, resp *replica.LeaderResponse, size int) error {
	last, isNewConnection := g.link.access.Readers(), g.cleared == nil
	spacing := compareSpacing
	if size >= unspacedBytes || isNewConnection {
		spacing = 0
	}
	// A broker gets an authorizer only with a restart, which ends the connection.
	isStillOpen := last.SourceIsOpen() && (!isNewConnection || g.link.cluster.LacksAuthorizer(ctx, g.broker))
	if !isStillOpen && !last.SourceIsUnknown() {
		if _, err := g.link.compareReaders(ctx, spacing); err != nil {
			return err
		}
	}
	if isNewConnection {
		g.cleared = map[replica.PartitionID]int64{}
	}
	for _, p := range resp.Partitions {
		if p.Err == nil && p.Diverging == nil {
			g.cleared[p.PartitionID] = p.HighWatermark
		}
	}
	return nil
}

// endOf returns the offset after the last whole batch, or 0. The fetcher reports a corrupt one.
func endOf(records []byte) (end int64) {
	for b, err := range record.Batches(records) {
		if err == nil {
			end = b.NextOffset()
		}
	}
	return end
}
