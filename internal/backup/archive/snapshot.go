package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Selection says what to restore. The zero value is the latest backup with all of its topics.
type Selection struct {
	Backup string    // the ID of a backup
	Time   time.Time // if not zero, the logs end before their first batch with a later timestamp

	// Topics, if not nil, selects topics by name and ID. The others are left out, and none of their objects is read.
	Topics func(name, id string) bool
	// Found, if not nil, is told of each topic in the chosen backups, selected or not. It may be told several times.
	Found func(name, id string)

	// WithoutAccess means that the restore writes no ACLs and quotas, so a backup without them is as good.
	WithoutAccess bool
}

// A Snapshot is what a restore writes: the selected topics of a manifest, with the End of each partition at the cut, and
// with group offsets that are within those logs. Transactions may be open at the ends; see Transactions.AbortMarkers.
type Snapshot struct {
	Manifest
	Schemas  *Topic `json:"-"` // the backup's _schemas, even if it is not selected; nil if it has none
	Moved    []MovedOffset
	Warnings []string // include the gaps and notes of the manifest
	Partial  bool     // the backup has a gap that is not limited to an unselected topic

	access map[*Topic]func() acl.Access // see Access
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

// Choose returns what a selection restores. It never falls back to an older backup if the right one is unreadable. Without
// an ID, it uses the latest backup, which a narrower one does not replace. With a time, it uses the first such backup after that
// time, and joins it to the one before; see moveToTime.
func (r *Repository) Choose(ctx context.Context, want Selection) (*Snapshot, error) {
	c, err := r.choose(ctx, want)
	if err != nil {
		return nil, err
	}
	m, err := r.Load(ctx, c.backup.ID)
	if err != nil {
		if want.Backup == "" && len(c.finished) > 1 && !errors.Is(err, ErrNoKey) {
			err = fmt.Errorf("%w; choose another backup with --backup", err)
		}
		return nil, err
	}
	s := &Snapshot{Manifest: *m, Warnings: slices.Concat(c.backup.Warnings, c.warnings)}
	if c.backup.misdated() {
		s.Time = c.backup.Taken
	}
	for _, e := range c.before {
		if e.maybeNewest && want.Backup == "" {
			s.Warnings = append(s.Warnings, e.Warnings...)
		}
	}
	if c.backup.Problem != "" {
		s.warnf("%s; a restore does not need this object", c.backup.Problem)
	}
	earlier, err := r.loadEarlier(ctx, s, c.before, want)
	if err != nil {
		return nil, err
	}
	s.recordAccess(earlier)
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
			s.Partial = true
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

func (want Selection) wants(name, id string) bool { return want.Topics == nil || want.Topics(name, id) }

// selects is wants for a topic of a chosen backup.
func (want Selection) selects(name, id string) bool {
	if want.Found != nil {
		want.Found(name, id)
	}
	return want.wants(name, id)
}

// filter removes the topics that are not selected.
func (want Selection) filter(m *Manifest) {
	m.Topics = slices.DeleteFunc(m.Topics, func(t *Topic) bool { return !want.selects(t.Name, t.ID) })
}
