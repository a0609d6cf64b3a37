package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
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
	Schemas  *Topic `json:"-"` // the backup's _schemas, even if it is not selected; nil if it has none
	Moved    []MovedOffset
	Warnings []string // include the gaps and notes of the manifest
}

// A MovedOffset is a group's offset that was outside the restored log, or that a restore to a time has replaced.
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
// a time but no ID, it uses the first backup after that time, and joins it to the one before; see moveToTime.
func (r *Repository) Choose(ctx context.Context, want Selection) (*Snapshot, error) {
	all, err := r.listChecked(ctx, want.Backup)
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
	s := &Snapshot{Manifest: *m, Warnings: list[i].Warnings}
	if list[i].misdated() {
		s.Time = list[i].Taken
	}
	for _, e := range list[:i] {
		if e.maybeNewest && want.Backup == "" {
			s.Warnings = append(s.Warnings, e.Warnings...)
		}
	}
	if list[i].Problem != "" {
		s.warnf("%s; a restore does not need this object", list[i].Problem)
	}
	earlier, err := r.loadEarlier(ctx, s, list[:i], want)
	if err != nil {
		return nil, err
	}
	if earlier != nil {
		if err := r.unifyNames(ctx, s, interval{earlier, want.Time.UnixMilli()}, want); err != nil {
			return nil, err
		}
		want.filter(earlier)
	}
	s.Schemas = s.Topic(topic.Schemas)
	want.filter(&s.Manifest)
	for _, gap := range s.Gaps {
		if gap.Topic == "" || want.selects(gap.Topic, "") || s.Topic(gap.Topic) != nil {
			s.warnf("the backup lacks %v", gap)
		}
	}
	s.Warnings = append(s.Warnings, s.Notes...)
	switch {
	case want.Time.IsZero(), want.Time.Equal(s.Time):
	case want.Time.After(s.Time):
		s.warnf("backup %s ends at %s, before the requested time", s.ID, s.Time.UTC().Format(time.RFC3339))
	default:
		if err := r.moveToTime(ctx, s, earlier, want.Time); err != nil {
			return nil, err
		}
	}
	s.clampGroups()
	return s, nil
}

// loadEarlier returns the last backup of list before the requested time, or nil if the restore needs none or there is none.
func (r *Repository) loadEarlier(ctx context.Context, s *Snapshot, list []*Entry, want Selection) (*Manifest, error) {
	for _, e := range slices.Backward(list) {
		if e.misdated() || e.Time.After(want.Time) || !want.Time.Before(s.Time) {
			continue
		}
		m, err := r.Load(ctx, e.ID)
		switch {
		case err == nil:
			return m, nil
		case !IsLost(err) && !errors.Is(err, ErrNoKey):
			return nil, err
		case want.Backup == "":
			return nil, fmt.Errorf("%w; add --backup %s to restore without this backup", err, s.ID)
		}
		s.warnf("backup %s is not used: %v", e.ID, err)
		break
	}
	return nil, nil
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
	i := slices.IndexFunc(list, func(e *Entry) bool { return !want.Time.IsZero() && !e.misdated() && !e.Time.Before(want.Time) })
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
