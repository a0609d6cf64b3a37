package archive

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file chooses the backups that a command reads. Where two readings are plausible, it asks for an ID instead of guessing.

const (
	// widerAgeMax is how much older than the newest backup a wider one may be. After that, the narrower backups may be the regular
	// ones, and either choice would lose data.
	widerAgeMax = 2 * day

	// drillMax is how long a restored cluster must be the only one that takes backups, before it counts as the successor of its
	// original.
	drillMax = 7 * day
)

// A choice is the backups for a Selection.
type choice struct {
	backup   *Entry
	before   []*Entry // the earlier backups on which a restore to a time can build, the oldest first
	finished []*Entry
	warnings []string
}

// choose resolves a Selection. It never passes over a backup because that is unreadable.
func (r *Repository) choose(ctx context.Context, want Selection) (c choice, _ error) {
	var err error
	if c.finished, c.backup, err = r.find(ctx, want.Backup); err != nil {
		return c, err
	}
	if c.backup != nil && want.Time.IsZero() {
		return c, nil
	}
	if err := r.readCoverage(ctx, c.finished, nil); err != nil {
		return c, err
	}
	if c.backup == nil {
		if c.backup, c.warnings, err = latest(c.finished, want); err != nil {
			return c, fmt.Errorf("%w; choose a backup with --backup, and see gregor backup list", err)
		}
	}
	line := lineOf(c.backup, c.finished, want)
	i := slices.IndexFunc(line, func(e *Entry) bool { return !e.misdated() && !e.Time.Before(want.Time) })
	if want.Backup == "" && !want.Time.IsZero() && i >= 0 {
		c.backup, c.warnings = line[i], nil
	}
	c.before = line[:slices.Index(line, c.backup)]
	return c, nil
}

// find returns the finished backups, of which there is at least one. If id is not empty, it also returns that backup.
func (r *Repository) find(ctx context.Context, id string) (list []*Entry, found *Entry, _ error) {
	all, err := r.listChecked(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	list = finished(all)
	named := func(e *Entry) bool { return e.ID == id }
	switch {
	case slices.ContainsFunc(list, named):
		return list, list[slices.IndexFunc(list, named)], nil
	case slices.ContainsFunc(all, named):
		return nil, nil, fmt.Errorf("backup %s is unfinished, and cannot be restored", id)
	case len(list) == 0:
		return nil, nil, fmt.Errorf("%s has no finished backup", r.URL())
	case id != "":
		return nil, nil, fmt.Errorf("%s has no backup %.100q; see gregor backup list", r.URL(), id)
	}
	return list, nil, nil
}

// latest returns the backup that no later one replaces, if it stands for all others too. The warnings name the later backups that
// it passes over.
func latest(list []*Entry, want Selection) (_ *Entry, warnings []string, _ error) {
	current, err := currentSeries(list)
	if err != nil {
		return nil, nil, err
	}
	heads := unreplaced(only(list, func(e *Entry) bool { return e.Series.sameHistory(current) }), want)
	oldest := heads[0] // no other one can stand for it
	for _, e := range heads[1:] {
		switch {
		case !e.mayHaveWanted(want):
			continue
		case !oldest.isAsWide(e, want, (*coverage).unselected):
			return nil, nil, fmt.Errorf("each of the backups %s and %s has something that the other lacks", oldest.ID, e.ID)
		case e.Taken.Sub(oldest.Taken) > widerAgeMax:
			return nil, nil, fmt.Errorf("backup %s covers more than the later ones, but is days older than backup %s", oldest.ID, e.ID)
		}
		warnings = append(warnings, fmt.Sprintf("the later backup %[1]s is not used, because it covers less; --backup %[1]s chooses it", e.ID))
	}
	return oldest, warnings, nil
}

// unreplaced returns the backups that no later one covers. They include the last one.
func unreplaced(list []*Entry, want Selection) (heads []*Entry) {
	for i, e := range list {
		if !slices.ContainsFunc(list[i+1:], func(later *Entry) bool { return later.covers(e, want) }) {
			heads = append(heads, e)
		}
	}
	return heads
}

func (e *Entry) mayHaveWanted(want Selection) bool {
	if e.coverage == nil {
		return true
	}
	for name, t := range e.coverage.topics {
		if want.wants(name, t.id) {
			return true
		}
	}
	return false
}

// currentSeries returns a Series of the cluster that has taken the newest backup. It fails if that cluster may be a drill, which no
// backup can tell from the restore after a disaster.
func currentSeries(list []*Entry) (Series, error) {
	last := map[string]*Entry{} // by history ID
	var newest *Entry
	for _, e := range list {
		if e.Series.HistoryID != "" {
			last[e.Series.HistoryID], newest = e, e
		}
	}
	if newest == nil {
		return Series{}, nil
	}
	began := historyStarts(list)
	since, now := began[newest.Series.HistoryID], newest.rank(newest.Taken)
	var rivals []string
	for id, e := range last {
		cameLater := !began[id].Before(since) // so the newest backup is of the original, which has outlived it
		hasEnded := now.Sub(since) > drillMax && now.Sub(e.rank(e.Taken)) > drillMax
		if !cameLater && !hasEnded {
			rivals = append(rivals, e.ID)
		}
	}
	if rivals != nil {
		slices.Sort(rivals)
		return Series{}, fmt.Errorf("backup %s is of a restored cluster, which may be only a drill; the last backup of the cluster before it is %s",
			newest.ID, strings.Join(rivals, " or "))
	}
	return newest.Series, nil
}

// historyStarts returns the rank of the first backup of each known history ID, even if that backup has been pruned.
func historyStarts(list []*Entry) map[string]time.Time {
	starts := map[string]time.Time{}
	for _, e := range list {
		id, start := e.Series.HistoryID, e.Series.Since
		if start.IsZero() {
			start = e.rank(e.Taken).UTC()
		}
		known, found := starts[id]
		if id != "" && (!found || start.Before(known)) {
			starts[id] = start
		}
	}
	return starts
}

// lineOf returns the backups that lead to last, including that one: those that are as wide, of its own cluster or from before that
// cluster's first backup.
func lineOf(last *Entry, list []*Entry, want Selection) []*Entry {
	since := historyStarts(list)[last.Series.HistoryID]
	return only(list[:slices.Index(list, last)+1], func(e *Entry) bool {
		isAncestor := e.Series.sameHistory(last.Series) || e.rank(e.Taken).Before(since)
		return isAncestor && e.isAsWide(last, want, (*coverage).leftOut)
	})
}
