package create

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// groupOffsets holds the offsets of all groups at a cut. They are requested before the cut, so no group skips a record after a
// restore. The commits of transactions until the cut are added from __consumer_offsets, if the principal may read it.
type groupOffsets struct {
	groups map[string]*group
	stable offsets // of __consumer_offsets, before the offsets were requested
	gaps   []archive.Gap

	open map[openCommits][]commit
}

type group struct {
	share   bool
	offsets map[topic.Partition]archive.Offset
}

type openCommits struct {
	log        *tail
	producerID int64
}

// A commit is a record of __consumer_offsets. A negative offset deletes the group's offset.
type commit struct {
	group string
	archive.Offset
	marker int64 // the offset of its transaction's marker
}

func (r *run) readGroups(ctx context.Context) (*groupOffsets, error) {
	g := &groupOffsets{groups: map[string]*group{}, open: map[openCommits][]commit{}}
	if r.SkipGroups {
		return g, nil
	}
	var logs []*partition
	t := r.latest().Topics[topic.ConsumerOffsets]
	if t != nil {
		for i := range t.Partitions {
			logs = append(logs, &partition{id: topic.Partition{Topic: t.Name, Partition: int32(i)}, topicID: t.ID, groupsLog: true})
		}
	}
	var err error
	if g.stable, err = r.offsets(ctx, logs, source.LastStable); err != nil {
		return nil, err
	}
	list, err := r.listGroups(ctx, slices.Collect(maps.Keys(g.stable)))
	i := slices.IndexFunc(logs, func(p *partition) bool { return p.err != nil && !isFinal(p.err) })
	if i >= 0 {
		err = cmp.Or(err, fmt.Errorf("%v is unavailable: %w", logs[i].id, logs[i].err))
	}
	if err != nil {
		g.gaps = append(g.gaps, newGap(archive.GroupsUnread, "", "some groups", err))
	}
	failed := map[string]error{}
	r.retry(ctx, func() (failure error) {
		var left []source.Group
		for i, found := range r.Cluster.GroupOffsets(ctx, list, r.selects) {
			id := list[i].ID
			for _, o := range found.Offsets {
				g.apply(commit{group: id, Offset: archive.Offset{Topic: o.Topic, Partition: o.Partition, Offset: o.Offset, Metadata: []byte(o.Metadata)}})
				g.groups[id].share = list[i].Share
			}
			failed[id] = found.Err
			if found.Err == nil || errors.Is(found.Err, source.ErrOffsetsPending) {
				delete(failed, id)
			} else if !isFinal(found.Err) {
				left, failure = append(left, source.Group{ID: id, Coordinator: source.AnyBroker, Share: list[i].Share}), found.Err
			}
		}
		list = left
		return failure
	})
	for _, id := range slices.Sorted(maps.Keys(failed)) {
		g.gaps = append(g.gaps, newGap(archive.GroupsUnread, "", "the offsets of group "+id, failed[id]))
	}
	r.keepHiddenOffsets(g)
	return g, ctx.Err()
}

// keepHiddenOffsets adds the previous backup's offsets in the topics that the principal may no longer describe.
func (r *run) keepHiddenOffsets(g *groupOffsets) {
	for _, old := range r.previous().Groups {
		for _, o := range old.Offsets {
			t := r.topics[o.Topic]
			if t != nil && len(t.partitions) > 0 && t.partitions[0].err == errHidden {
				g.apply(commit{group: old.ID, Offset: o})
				g.groups[old.ID].share = old.Share
			}
		}
	}
}

// listGroups returns the groups whose offsets to request. Brokers silently omit a group whose coordinator is offline or moving, so
// a listing counts only if the logs of the coordinators have kept their leaders meanwhile. The principal may be unable to see those
// logs, so the unlisted groups of the previous backup are added too.
func (r *run) listGroups(ctx context.Context, logs []*partition) (list []source.Group, _ error) {
	checkLeaders := func() error {
		_, failed := r.query(ctx, logs, source.HighWatermark)
		for p, err := range failed {
			return fmt.Errorf("%v is changing its leader: %w", p.id, err)
		}
		return nil
	}
	err := r.retry(ctx, func() error {
		md, err := r.refresh(ctx)
		if err != nil {
			return err
		}
		before := checkLeaders()
		list, err = r.Cluster.ListGroupsOn(ctx, md)
		return cmp.Or(err, before, checkLeaders())
	})
	listed := map[string]bool{}
	for _, g := range list {
		listed[g.ID] = true
	}
	for _, g := range r.previous().Groups {
		if !listed[g.ID] {
			list = append(list, source.Group{ID: g.ID, Coordinator: source.AnyBroker, Share: g.Share})
		}
	}
	return list, err
}

func (g *groupOffsets) apply(c commit) {
	if g.groups[c.group] == nil {
		g.groups[c.group] = &group{offsets: map[topic.Partition]archive.Offset{}}
	}
	g.groups[c.group].offsets[topic.Partition{Topic: c.Topic, Partition: c.Partition}] = c.Offset
}

// follow applies a batch of __consumer_offsets if it is before the observation, and otherwise keeps the commits of its
// transaction in t. If ended is set, the batch is the marker of f.
func (g *groupOffsets) follow(t *tail, b record.Batch, f archive.Fragment, ended bool) {
	key := openCommits{t, b.ProducerID()}
	switch {
	case ended:
		for _, c := range g.open[key] {
			c.marker = f.Marker
			if f.Committed && f.Marker < t.floor {
				g.apply(c)
			} else if f.Committed {
				t.commits = append(t.commits, c)
			}
		}
		delete(g.open, key)
	case b.IsControl():
	case b.IsTransactional():
		g.open[key] = append(g.open[key], commitsOf(b)...)
	case b.LastOffset() < t.floor:
		for _, c := range commitsOf(b) {
			g.apply(c)
		}
	}
}

// commitsOf returns the offset commits in a batch.
func commitsOf(b record.Batch) (list []commit) {
	for r, err := range b.Records() {
		var key kmsg.OffsetCommitKey
		var value kmsg.OffsetCommitValue
		switch {
		case err != nil, key.ReadFrom(r.Key) != nil, key.Version != 0 && key.Version != 1:
		case r.Value == nil:
			list = append(list, commit{group: key.Group, Offset: archive.Offset{Topic: key.Topic, Partition: key.Partition, Offset: -1}})
		case value.ReadFrom(r.Value) == nil:
			list = append(list, commit{group: key.Group, Offset: archive.Offset{Topic: key.Topic, Partition: key.Partition, Offset: value.Offset, Metadata: []byte(value.Metadata)}})
		}
	}
	return list
}

// finish applies the transactions that are committed before the ends. It returns a note if it may have missed some.
func (g *groupOffsets) finish(ends offsets, tails map[*partition]*tail) (notes []string) {
	transactions := false
	for p, t := range tails {
		transactions = transactions || len(t.Fragments) > 0
		for _, c := range t.commits {
			if c.marker < ends[p] {
				g.apply(c)
			}
		}
	}
	unread := len(g.stable) == 0 || slices.ContainsFunc(slices.Collect(maps.Keys(g.stable)), func(p *partition) bool { return p.err != nil })
	if transactions && unread && len(g.groups) > 0 {
		notes = append(notes, "group offsets may be older than the last transactions, which are then repeated after a restore, because the backup could not read "+topic.ConsumerOffsets)
	}
	return notes
}

// list returns the offsets in the partitions of m.
func (g *groupOffsets) list(m *archive.Manifest) (list []archive.Group) {
	for _, id := range slices.Sorted(maps.Keys(g.groups)) {
		offsets := slices.DeleteFunc(slices.SortedFunc(maps.Values(g.groups[id].offsets), archive.CompareOffsets), func(o archive.Offset) bool {
			return o.Offset < 0 || m.Partition(o.Topic, o.Partition) == nil
		})
		if len(offsets) > 0 {
			list = append(list, archive.Group{ID: id, Share: g.groups[id].share, Offsets: offsets})
		}
	}
	return list
}
