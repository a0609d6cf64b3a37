package archive

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"
)

const (
	// clockTolerance is how far two clocks may differ before one of them counts as wrong.
	clockTolerance = time.Hour

	day = 24 * time.Hour
)

// A Predecessor describes the backups that were finished when another one began. It orders backups whatever their
// clocks showed. It is zero in the first backup, and in those of earlier releases.
type Predecessor struct {
	ID   string    `json:"id"`   // of the newest one
	Rank time.Time `json:"rank"` // the highest of their ranks
}

// rank returns the sort key of a backup that was taken at a time. It is that time, unless a predecessor ranks later.
func (s *Summary) rank(taken time.Time) time.Time {
	if taken.After(s.Follows.Rank) {
		return taken
	}
	return s.Follows.Rank.Add(time.Nanosecond)
}

// predecessorIn returns the Predecessor of a backup that follows the finished ones in list.
func predecessorIn(list []*Entry) (p Predecessor) {
	for _, e := range list {
		p.ID = e.ID
		if rank := e.rank(e.Time); rank.After(p.Rank) {
			p.Rank = rank.UTC()
		}
	}
	return p
}

// stored returns when the store wrote the manifest, or the zero time. Copying a repository makes that time later.
func (e *Entry) stored() time.Time { return e.documents[manifestSuffix] }

// aheadOfStore reports whether the backup claims to have been taken after it was stored.
func (e *Entry) aheadOfStore() bool {
	return !e.stored().IsZero() && e.Time.Sub(e.stored()) > clockTolerance
}

// arrange sorts backups, the oldest first, and marks those whose time or contents are implausible.
func arrange(list []*Entry, now time.Time) {
	horizon := now.Add(clockTolerance)
	nowPlausible := slices.ContainsFunc(list, func(e *Entry) bool { return !e.Time.After(horizon) })
	for _, e := range list {
		e.Taken, e.Warnings, e.emptied, e.maybeNewest = e.Time, nil, false, false
		if nowPlausible && e.Time.After(horizon) && e.aheadOfStore() { // two clocks against one
			e.Taken = e.stored()
		}
	}
	slices.SortFunc(list, func(a, b *Entry) int {
		return cmp.Or(a.rank(a.Taken).Compare(b.rank(b.Taken)), a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID))
	})
	done := finished(list)
	if len(done) == 0 {
		return
	}
	if last := done[len(done)-1]; last.rank(last.Taken).After(now) { // unfinished backups have no rank that could follow this one
		later := func(e *Entry) bool { return e.State == Unfinished && e.documents[pendingSuffix].After(last.stored()) }
		sort.SliceStable(list, func(i, j int) bool { return !later(list[i]) && later(list[j]) })
	}
	estimateTimes(done, horizon)
	markImplausible(done, horizon)
}

// estimateTimes replaces each Taken that contradicts the order of list by the store's time, or else by a neighbor's.
func estimateTimes(list []*Entry, horizon time.Time) {
	trusted := inOrder(list, horizon)
	low := trusted[0].Taken
	for _, e := range list {
		high := horizon
		if len(trusted) > 0 {
			high = trusted[0].Taken
		}
		switch {
		case len(trusted) > 0 && e == trusted[0]:
			trusted = trusted[1:]
		case e.stored().After(low) && e.stored().Before(high):
			e.Taken = e.stored()
		default:
			e.Taken = low
		}
		low = e.Taken
	}
}

// inOrder returns the longest subsequence of list whose times do not decrease. It has no time after horizon, unless the
// newest backup has one.
func inOrder(list []*Entry, horizon time.Time) []*Entry {
	var ends []*Entry // ends[n] is the earliest end of a subsequence of n+1 backups
	before := map[*Entry]*Entry{}
	for _, e := range list {
		if e.Taken.After(horizon) && !list[len(list)-1].Taken.After(horizon) {
			continue
		}
		n := sort.Search(len(ends), func(i int) bool { return ends[i].Taken.After(e.Taken) })
		if n > 0 {
			before[e] = ends[n-1]
		}
		if n == len(ends) {
			ends = append(ends, e)
		} else if e.stored().Sub(e.Taken) <= day || ends[n].stored().Sub(ends[n].Taken) > day { // the store's clock breaks a tie
			ends[n] = e
		}
	}
	for n := len(ends) - 1; n > 0; n-- {
		ends[n-1] = before[ends[n]]
	}
	return ends
}

// misdated reports whether the clock that took the backup was wrong.
func (e *Entry) misdated() bool {
	return !e.Taken.IsZero() && e.Time.Sub(e.Taken).Abs() > clockTolerance
}

// markImplausible sets the warnings of finished backups, and the marks that a prune needs.
func markImplausible(list []*Entry, horizon time.Time) {
	newest := list[len(list)-1]
	var withRecords *Entry
	for _, e := range list {
		warn := func(format string, args ...any) {
			e.Warnings = append(e.Warnings, "backup "+e.ID+" "+fmt.Sprintf(format, args...))
		}
		switch {
		case e.misdated():
			warn("was taken with a wrong clock, and counts as taken at %s", e.Taken.UTC().Format(time.RFC3339))
		case e.Time.After(horizon):
			warn("is dated in the future; check the clocks of this machine and of the one that took it")
		case e.Follows.ID == "" && e.stored().After(newest.stored()) && e.stored().Sub(e.Time) > day && newest.stored().Sub(newest.Time).Abs() < day:
			e.maybeNewest = true
			warn("was stored after backup %s, so it is the newer one if its clock was wrong", newest.ID)
		}
		if e.Bytes > 0 {
			withRecords = e
		} else if withRecords != nil && e.State != Unreadable && e.Series.includes(withRecords.Series) && e.Topics < withRecords.Topics {
			e.emptied = true
			warn("has no records, and lacks topics of backup %s; check the permissions of the backup's principal", withRecords.ID)
		}
	}
}
