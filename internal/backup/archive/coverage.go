package archive

import (
	"context"
	"errors"
	"slices"
)

// This file decides whether one backup can replace another. A prune and the default choice of a backup both ask it.

// A coverage is the part of a manifest that tells what the backup stands for.
type coverage struct {
	scope   Scope
	omitted map[string]bool // see Manifest.Omitted
	hidden  bool            // see Manifest.Hidden

	topics map[string]heldTopic // by name
	parts  []Part               // of which the backup has anything
	unread []Missing            // the topics and partitions that the backup has given up

	// inferredFrom is empty unless an earlier release has taken the backup. It is then the ID of the first of the
	// consecutive backups from which the scope is inferred.
	inferredFrom string
}

// A heldTopic says how far a backup has the records of a topic.
type heldTopic struct {
	id   string
	ends []int64 // by partition; 0 if the backup has no record of it
}

func (t heldTopic) end(partition int32) int64 {
	if partition < 0 || int(partition) >= len(t.ends) {
		return 0
	}
	return t.ends[partition]
}

// coverageOf requires a manifest with a Scope.
func coverageOf(m *Manifest) *coverage {
	c := &coverage{scope: *m.Scope, omitted: map[string]bool{}, hidden: m.Hidden, topics: map[string]heldTopic{}}
	for _, name := range m.Omitted {
		c.omitted[name] = true
	}
	for _, t := range m.Topics {
		held := heldTopic{id: t.ID, ends: make([]int64, len(t.Partitions))}
		for i, p := range t.Partitions {
			if len(p.Needed()) > 0 {
				held.ends[i] = p.End
			}
		}
		c.topics[t.Name] = held
	}
	for part, count := range map[Part]int{Groups: len(m.Groups), ACLs: len(m.ACLs), Quotas: len(m.Quotas)} {
		if count > 0 {
			c.parts = append(c.parts, part)
		}
	}
	for _, g := range m.Gaps {
		if g.Code == TopicUnread || g.Code == PartitionUnread {
			c.unread = append(c.unread, g.Missing)
		}
	}
	return c
}

// lacksRecordsOf reports whether c has given up a wanted partition of which other has later records. A backup usually
// keeps what the previous one had of such a partition, but not with --full or with a new key.
func (c *coverage) lacksRecordsOf(other *coverage, want Selection) bool {
	return slices.ContainsFunc(c.unread, func(gap Missing) bool {
		theirs, found := other.topics[gap.Topic]
		if !found || !want.wants(gap.Topic, theirs.id) {
			return false
		}
		ours, has := c.topics[gap.Topic]
		if !has {
			return true
		}
		// The offsets of a recreated topic cannot be compared with those of the earlier one.
		return ours.id == theirs.id && ours.end(gap.Partition) < theirs.end(gap.Partition)
	})
}

// leftOut reports whether the backup was not asked for a topic that its cluster may have had.
func (c *coverage) leftOut(name string) bool {
	mayHaveExisted := c.hidden || c.omitted[name]
	return mayHaveExisted && !c.scope.Selects(name)
}

// unselected reports whether the backup was not asked for a topic, whether or not that existed.
func (c *coverage) unselected(name string) bool { return !c.scope.Selects(name) }

// isAsWide reports whether e was asked for all wanted parts and topics that other has. lacks decides for each topic.
func (e *Entry) isAsWide(other *Entry, want Selection, lacks func(*coverage, string) bool) bool {
	switch {
	case e.Series.includes(other.Series):
		return true
	case other.lost: // without its manifest, it restores nothing
		return true
	case e.coverage == nil, other.coverage == nil: // what cannot be compared is not known to be redundant
		return false
	}
	for _, part := range e.coverage.scope.Skip {
		isWanted := part == Groups || !want.WithoutAccess
		if isWanted && slices.Contains(other.coverage.parts, part) {
			return false
		}
	}
	for name, t := range other.coverage.topics {
		if lacks(e.coverage, name) && want.wants(name, t.id) {
			return false
		}
	}
	return true
}

// covers reports whether e can replace an earlier backup for the wanted topics. It must be of the same cluster, and
// have at least the same topics and parts, apart from topics that were deleted in between.
//
// It relies on each backup to report a selected topic that it cannot see, unless the cluster confirms the deletion.
func (e *Entry) covers(earlier *Entry, want Selection) bool {
	if !e.Series.sameHistory(earlier.Series) || !e.isAsWide(earlier, want, (*coverage).leftOut) {
		return false
	}
	areKnown := e.coverage != nil && earlier.coverage != nil
	return !areKnown || !e.coverage.lacksRecordsOf(earlier.coverage, want)
}

// readCoverage completes the finished backups in list for the methods above. It reads no manifest if all are complete
// and have the same scope. It calls afterEach, if that is not nil, after each manifest.
func (r *Repository) readCoverage(ctx context.Context, list []*Entry, afterEach func(context.Context) error) error {
	needsManifest := func(e *Entry) bool {
		return e.Series.Scope == "" || e.Series.Scope != list[0].Series.Scope || e.Gaps > 0
	}
	if !slices.ContainsFunc(list, needsManifest) {
		return nil
	}
	byID := map[string]*coverage{}
	for _, e := range list {
		m, err := r.Load(ctx, e.ID)
		e.lost = IsLost(err)
		if e.lost || errors.Is(err, ErrNoKey) { // the caller gets that error again if it needs the backup
			continue
		}
		if err == nil && afterEach != nil {
			err = afterEach(ctx)
		}
		if err != nil {
			return err
		}
		if m.Scope == nil {
			e.coverage = inferCoverage(m, byID[m.Follows.ID])
		} else {
			e.coverage = coverageOf(m)
		}
		e.Series = m.series()
		byID[e.ID] = e.coverage
	}
	return nil
}
