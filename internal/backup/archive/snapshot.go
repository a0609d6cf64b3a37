package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A Selection says what to restore. The zero value is the newest backup with all of its topics.
type Selection struct {
	Backup string    // the ID of a backup
	Time   time.Time // if not zero, the logs end before their first batch with a later timestamp

	// Topics, if not nil, selects topics by name and ID. The others are left out, and none of their objects is read.
	Topics func(name, id string) bool
}

// A Snapshot is what a restore writes: the selected topics of a manifest, with the End of each partition at the cut, and
// with group offsets that are within those logs. Transactions may be open at the ends; see Transactions.AbortMarkers.
type Snapshot struct {
	Manifest
	Moved    []MovedOffset
	Warnings []string // include the gaps and notes of the manifest
}

// A MovedOffset is a group's offset that was outside the restored log.
type MovedOffset struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
}

func compareTopics(a, b *Topic) int { return cmp.Compare(a.Name, b.Name) }

func (s *Snapshot) warnf(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// Choose returns what a selection restores. It never falls back to an older backup if the right one is unreadable. With
// a time but no ID, it uses the first backup after that time, and takes what was deleted meanwhile from the one before.
func (r *Repository) Choose(ctx context.Context, want Selection) (*Snapshot, error) {
	all, err := r.List(ctx)
	if err != nil {
		return nil, err
	}
	list := finished(all)
	i, err := r.index(all, list, want)
	if err != nil {
		return nil, err
	}
	m, err := r.Load(ctx, list[i].ID)
	if err != nil {
		if want.Backup == "" && len(list) > 1 && !errors.Is(err, ErrNoKey) {
			err = fmt.Errorf("%w; choose another backup with --backup", err)
		}
		return nil, err
	}
	s := &Snapshot{Manifest: *m}
	if list[i].Problem != "" {
		s.warnf("%s; a restore does not need this object", list[i].Problem)
	}
	var earlier *Manifest
	if !want.Time.IsZero() && !want.Time.After(s.Time) && want.Backup == "" && i > 0 {
		if earlier, err = r.Load(ctx, list[i-1].ID); err != nil {
			return nil, fmt.Errorf("%w; add --backup %s to restore without this backup", err, s.ID)
		}
		if err := r.unifyNames(ctx, s, interval{earlier, want.Time.UnixMilli()}, want); err != nil {
			return nil, err
		}
		want.filter(earlier)
	}
	want.filter(&s.Manifest)
	for _, gap := range s.Gaps {
		if gap.Topic == "" || want.selects(gap.Topic, "") || s.Topic(gap.Topic) != nil {
			s.warnf("the backup lacks %v", gap)
		}
	}
	s.Warnings = append(s.Warnings, s.Notes...)
	switch {
	case want.Time.IsZero():
	case want.Time.After(s.Time):
		s.warnf("backup %s ends at %s, before the requested time", s.ID, s.Time.UTC().Format(time.RFC3339))
	default:
		if err := r.rewind(ctx, s, earlier, want.Time); err != nil {
			return nil, err
		}
	}
	s.clampGroups()
	return s, nil
}

// index returns the position of the wanted backup in list, which has the finished ones of all.
func (r *Repository) index(all, list []*Entry, want Selection) (int, error) {
	named := func(e *Entry) bool { return e.ID == want.Backup }
	switch {
	case slices.ContainsFunc(list, named):
		return slices.IndexFunc(list, named), nil
	case slices.ContainsFunc(all, named):
		return 0, fmt.Errorf("backup %s is unfinished, and cannot be restored", want.Backup)
	case len(list) == 0:
		return 0, fmt.Errorf("%s has no finished backup", r.URL())
	case want.Backup != "":
		return 0, fmt.Errorf("%s has no backup %.100q; see gregor backup list", r.URL(), want.Backup)
	}
	i := slices.IndexFunc(list, func(e *Entry) bool { return !want.Time.IsZero() && !e.Time.Before(want.Time) })
	if i < 0 {
		i = len(list) - 1
	}
	return i, nil
}

func (want Selection) selects(name, id string) bool {
	return want.Topics == nil || want.Topics(name, id)
}

// filter removes the topics that are not selected.
func (want Selection) filter(m *Manifest) {
	m.Topics = slices.DeleteFunc(m.Topics, func(t *Topic) bool { return !want.selects(t.Name, t.ID) })
}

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
			to := min(max(o.Offset, p.Start), p.End)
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
