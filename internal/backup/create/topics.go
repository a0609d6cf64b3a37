package create

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A topicCopy is a topic that is being copied.
type topicCopy struct {
	archive.Topic // without partitions
	partitions    []*partition
	gaps          []archive.Gap
}

// A partition is a partition that is read. Only one goroutine works on it at a time.
type partition struct {
	id        topic.Partition
	topicID   uuid.UUID // zero if the cluster has none
	compacted bool
	// tombstonesKept is the topic's delete.retention.ms.
	tombstonesKept time.Duration

	// These fields are changed with run.mu held.
	epoch    int32             // the latest leader epoch in the metadata
	log      archive.Partition // its End is after the last object, or that of the earlier backup
	err      error             // why the partition was given up
	lost     [][2]int64        // the first and last offsets of corrupt ranges
	losses   []archive.Gap     // what an earlier backup has, and the cluster no longer does
	intactIn string            // the ID of an earlier backup that has offsets which are now in lost

	readAt    time.Time // when the latest copy began; zero if the objects are from an earlier backup
	sawGaps   bool      // the latest copy found offsets that compaction has removed
	cutStart  *int64    // the log start offset at the cut; nil before the cut
	overtaken int       // how often records were deleted before they were copied
	groupsLog bool      // it belongs to __consumer_offsets, and is not stored

	// The transactions that are open at the offset scanned, so that a long one is read only once.
	transactions archive.Transactions
	scanned      int64
}

func anyPartition(*partition) bool { return true }

func isCompacted(p *partition) bool { return p.compacted }

func corruptOffsets(id topic.Partition, lost [2]int64) string {
	return fmt.Sprintf("offsets %d to %d of %v", lost[0], lost[1], id)
}

func (p *partition) gaps(end int64) (list []archive.Gap) {
	for _, lost := range p.lost {
		list = append(list, archive.Gap{Missing: archive.Corrupt(p.id, lost[0], lost[1]), What: corruptOffsets(p.id, lost), HeldBy: p.intactIn,
			Reason: "they are corrupt in the cluster; transactions that overlap them may be incomplete"})
	}
	list = append(list, p.losses...)
	if p.err != nil {
		list = append(list, archive.Gap{Missing: archive.UnreadFrom(p.id, end), What: fmt.Sprintf("the records of %v from offset %d", p.id, end), Reason: reasonOf(p.err)})
	}
	return list
}

// partitions returns the matching partitions that have not been given up.
func (r *run) partitions(matches func(*partition) bool) (list []*partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(r.topics)) {
		for _, p := range r.topics[name].partitions {
			if p.err == nil && matches(p) {
				list = append(list, p)
			}
		}
	}
	return list
}

func (r *run) giveUp(p *partition, reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p.err = reason
}

func isData(name string) bool { return !topic.IsClusterState(name) && !probetopic.Named(name) }

func (o *Options) selects(name string) bool {
	scope := archive.Scope{Topics: o.Topics, Exclude: o.Exclude}
	return isData(name) && scope.Selects(name)
}

func (o *Options) scope() archive.Scope {
	s := archive.Scope{Topics: o.Topics, Exclude: o.Exclude}
	if o.SkipGroups {
		s.Skip = append(s.Skip, archive.Groups)
	}
	if o.SkipACLs {
		s.Skip = append(s.Skip, archive.ACLs)
	}
	if o.SkipQuotas {
		s.Skip = append(s.Skip, archive.Quotas)
	}
	return s
}

// checkPatterns rejects a malformed pattern, and one in Topics that matches nothing.
func (o *Options) checkPatterns(md *source.Metadata) error {
	for _, pattern := range slices.Concat(o.Topics, o.Exclude) {
		if _, err := path.Match(pattern, ""); err != nil {
			return fmt.Errorf("topic pattern %q: %w", pattern, err)
		}
	}
	for _, pattern := range o.Topics {
		one := Options{Topics: []string{pattern}}
		if !slices.ContainsFunc(slices.Collect(maps.Keys(md.Topics)), one.selects) {
			return fmt.Errorf("--topics %s: the cluster has no such topic, or the backup's principal may not describe it", pattern)
		}
	}
	return nil
}

// discover updates the list of topics and partitions, and reads the configs of new topics.
func (r *run) discover(ctx context.Context) error {
	md, err := r.readPlacement(ctx)
	if err != nil {
		return err
	}
	if err := r.findUnlisted(ctx, md.Metadata); err != nil {
		return err
	}
	var added []string
	for name, t := range md.Topics {
		known := r.topics[name]
		if r.selects(name) && (known == nil || len(known.partitions) == 0 || t.Err == nil && known.UUID() != t.ID) {
			added = append(added, name)
		}
	}
	configs, restoring := r.readConfigs(ctx, added), r.findRestoring(ctx, added)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range added {
		t := newTopicCopy(md.Topics[name], configs[name])
		if restoring[name] != nil {
			t.gaps = append(t.gaps, newGap(archive.Incomplete, name, "some records of topic "+name, restoring[name]))
		}
		r.topics[name] = t
	}
	for name, t := range r.topics {
		found := md.Topics[name]
		for i := 0; found != nil && topic.ValidateName(name) == nil && i < len(found.Partitions); i++ {
			if i == len(t.partitions) {
				t.partitions = append(t.partitions, r.newPartition(t, int32(i)))
			}
			if errors.Is(t.partitions[i].err, errDeleted) { // it was undeleted
				t.partitions[i].err = nil
			}
			t.partitions[i].epoch = found.Partitions[i].Epoch
			log := &t.partitions[i].log
			log.LeaderEpoch = max(log.LeaderEpoch, found.Partitions[i].Epoch)
			log.Replicas = slices.DeleteFunc(slices.Clone(md.Replicas[t.partitions[i].id]), isPlaceholder)
		}
	}
	return ctx.Err()
}

// updateConfigs reads the configs again, which may have changed while the records were copied.
func (r *run) updateConfigs(ctx context.Context) {
	found, _ := r.Cluster.Configs(ctx, slices.Sorted(maps.Keys(r.topics))) // the earlier values stay
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, t := range r.topics {
		if c := found[name]; c.Err == nil && c.Values != nil {
			t.Configs, t.Overrides = c.Values, c.Overrides
		}
	}
}

// readConfigs returns an entry for each topic.
func (r *run) readConfigs(ctx context.Context, names []string) map[string]source.Configs {
	all, left := map[string]source.Configs{}, slices.Clone(names)
	r.retry(ctx, func() (failure error) {
		found, err := r.Cluster.Configs(ctx, left)
		left = slices.DeleteFunc(left, func(name string) bool {
			c := found[name]
			c.Err = cmp.Or(err, c.Err)
			all[name] = c
			if c.Err == nil || isFinal(c.Err) {
				return true
			}
			failure = c.Err
			return false
		})
		return failure
	})
	return all
}

func newTopicCopy(from *source.Topic, c source.Configs) *topicCopy {
	t := &topicCopy{Name: from.Name, Configs: c.Values, Overrides: c.Overrides}
	if !from.ID.IsReserved() {
		t.ID = from.ID.String()
	}
	err := cmp.Or(from.Err, topic.ValidateName(from.Name))
	if err != nil {
		t.gaps = append(t.gaps, newGap(archive.TopicUnread, t.Name, "topic "+t.Name, err))
	} else if c.Err != nil {
		t.gaps = append(t.gaps, newGap(archive.SettingsUnread, t.Name, "the configs of topic "+t.Name, c.Err))
	}
	return t
}

// newPartition returns a partition with the objects of the newest earlier backup that has any.
func (r *run) newPartition(t *topicCopy, index int32) *partition {
	p := &partition{id: topic.Partition{Topic: t.Name, Partition: index}, topicID: t.UUID(), compacted: t.Compacted() || t.Configs == nil}
	p.log.LeaderEpoch = -1
	p.tombstonesKept, _ = time.ParseDuration(t.Configs["delete.retention.ms"] + "ms") // 0, the safe value, if it is unknown
	for _, same := range r.earlier {
		old := partitionOf(same(&t.Topic), index)
		if old == nil || len(old.Objects) == 0 {
			continue
		}
		p.log = *old
		p.log.Objects = slices.DeleteFunc(slices.Clone(old.Objects), func(o archive.Object) bool { return old.FirstLost != nil && o.Last >= *old.FirstLost })
		p.log.FirstLost, p.log.End = nil, min(old.End, p.next())
		break
	}
	return p
}

// partitionOf returns a partition of a topic, or nil. The topic may be nil.
func partitionOf(t *archive.Topic, index int32) *archive.Partition {
	if t == nil || int(index) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[index]
}

// next returns the offset after the partition's objects.
func (p *partition) next() int64 {
	if len(p.log.Objects) == 0 {
		return p.log.Start
	}
	return p.log.Objects[len(p.log.Objects)-1].Last + 1
}

var errDeleted = errors.New("the topic was deleted during the backup")

// checkExists returns errDeleted if the metadata lacks the topic, or has another one of its name.
func (p *partition) checkExists(md *source.Metadata) error {
	t := md.Topics[p.id.Topic]
	if t == nil || t.Err == nil && (!p.topicID.IsZero() && t.ID != p.topicID || int(p.id.Partition) >= len(t.Partitions)) {
		return errDeleted
	}
	return nil
}

// offsets holds one offset of each partition.
type offsets map[*partition]int64

// query requests offsets once. It returns the errors of the partitions that have none.
func (r *run) query(ctx context.Context, list []*partition, which source.Bound) (offsets, map[*partition]error) {
	ids := make([]topic.Partition, len(list))
	for i, p := range list {
		ids[i] = p.id
	}
	md, found, failed := r.latest(), make(offsets, len(list)), map[*partition]error{}
	results := r.Cluster.Offsets(ctx, md, ids, which)
	for _, p := range list {
		err := cmp.Or(p.checkExists(md), results[p.id].Err)
		if err != nil {
			failed[p] = err
		} else {
			found[p] = results[p.id].Offset
		}
	}
	return found, failed
}

// offsets is like query, but retries. It gives up the partitions that keep failing.
func (r *run) offsets(ctx context.Context, list []*partition, which source.Bound) (offsets, error) {
	all, failed := offsets{}, map[*partition]error{}
	var fatal error
	r.retry(ctx, func() (failure error) {
		found, errs := r.query(ctx, list, which)
		maps.Copy(all, found)
		maps.Copy(failed, errs)
		list = nil
		for p, err := range errs {
			if !isFinal(err) {
				list, failure = append(list, p), err
			}
		}
		if failure != nil {
			_, fatal = r.refresh(ctx)
		}
		if fatal != nil || !slices.ContainsFunc(list, func(p *partition) bool { return errs[p] != errDeleted || p.checkExists(r.latest()) == nil }) {
			return nil
		}
		return failure
	})
	for p, err := range failed {
		_, found := all[p]
		if !found && fatal == nil && ctx.Err() == nil {
			r.giveUp(p, err)
		}
	}
	return all, cmp.Or(ctx.Err(), fatal)
}
