package archive

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// useEarlierOffsets gives the groups their offsets of the earlier backup, which may be nil. A group that had none, or had one in
// another log, resumes at the start of the log, because its auto.offset.reset may skip all records.
func (s *Snapshot) useEarlierOffsets(earlier *Manifest) {
	type position struct {
		group string
		share bool
		topic.Partition
	}
	at := func(g *Group, o Offset) position {
		return position{g.ID, g.Share, topic.Partition{Topic: o.Topic, Partition: o.Partition}}
	}
	earlier = cmp.Or(earlier, new(Manifest))
	known := map[position]Offset{}
	for _, g := range earlier.Groups {
		for _, o := range g.Offsets {
			if p := s.Partition(o.Topic, o.Partition); p != nil && p.earlierEnd > 0 {
				known[at(&g, o)] = o
			}
		}
	}
	index, unread := map[string]int{}, map[topic.Partition]bool{}
	for i, g := range s.Groups {
		index[g.ID] = i
		for n, later := range g.Offsets {
			key, p := at(&g, later), s.Partition(later.Topic, later.Partition)
			o, found := known[key]
			delete(known, key)
			if p == nil {
				continue
			}
			if !found {
				o = Offset{Topic: later.Topic, Partition: later.Partition}
			}
			if p.Start > 0 && earlier.ID == "" && !unread[key.Partition] {
				unread[key.Partition] = true
				s.warnf("partition %v lacks the offsets below %d, which group %s may not have read by the requested time", key.Partition, p.Start, g.ID)
			}
			o.Offset = p.clamp(o.Offset)
			if o.Offset < later.Offset || o.Offset > later.Offset && p.isEarlier { // otherwise the group was moved back in this log
				g.Offsets[n], s.Moved = o, append(s.Moved, MovedOffset{g.ID, o.Topic, o.Partition, later.Offset, o.Offset})
			}
		}
	}
	for _, g := range earlier.Groups { // these offsets were deleted before the later backup
		g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o Offset) bool {
			_, left := known[at(&g, o)]
			return !left
		})
		i, found := index[g.ID]
		if !found {
			s.Groups = append(s.Groups, g)
		} else if s.Groups[i].Share == g.Share {
			s.Groups[i].Offsets = append(s.Groups[i].Offsets, g.Offsets...)
		}
	}
}

// clamp returns the nearest offset in the log.
func (p *Partition) clamp(offset int64) int64 { return min(max(offset, p.Start), p.End) }

// clampGroups keeps the offsets of the restored partitions, and moves them into the restored logs.
func (s *Snapshot) clampGroups() {
	var groups []Group
	for _, g := range s.Groups {
		kept := Group{ID: g.ID, Share: g.Share}
		for _, o := range g.Offsets {
			p := s.Partition(o.Topic, o.Partition)
			if p == nil || o.Offset < 0 {
				continue
			}
			to := p.clamp(o.Offset)
			if to != o.Offset {
				s.Moved = append(s.Moved, MovedOffset{g.ID, o.Topic, o.Partition, o.Offset, to})
			}
			o.Offset = to
			kept.Offsets = append(kept.Offsets, o)
		}
		slices.SortFunc(kept.Offsets, CompareOffsets)
		if kept.Offsets != nil {
			groups = append(groups, kept)
		}
	}
	s.Groups = groups
}

// CompareOffsets orders offsets by topic and partition.
func CompareOffsets(a, b Offset) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
