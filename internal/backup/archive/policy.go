package archive

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A Policy says which backups a prune deletes. If it has rules, which are the fields that start with Keep, it deletes
// the backups that no rule keeps. For each backup, the rules count only the later ones that cover it. They apply to all
// of those, and again to the complete ones, so that partial or emptied backups never replace those. A backup that has
// what the cluster has lost is deleted only by Delete.
type Policy struct {
	Keep       int           // the number of newest backups to keep
	KeepWithin time.Duration // keep the backups that are at most this much older than the newest one

	// These keep the newest backup of each of the last days, weeks and months that have one, in UTC.
	KeepDaily, KeepWeekly, KeepMonthly int

	Delete []string // the IDs of backups to delete in any case

	resumed bool // an earlier attempt may have deleted backups of Delete
}

func (p Policy) hasRules() bool {
	return p.KeepWithin > 0 || max(p.Keep, p.KeepDaily, p.KeepWeekly, p.KeepMonthly) > 0
}

func only(list []*Entry, wanted func(*Entry) bool) []*Entry {
	return slices.DeleteFunc(slices.Clone(list), func(e *Entry) bool { return !wanted(e) })
}

func isComplete(e *Entry) bool { return e.State == Complete }

// choose returns the IDs to delete. list has the finished backups, the oldest first; see readCoverage.
func (p Policy) choose(list []*Entry) (map[string]bool, error) {
	doomed := map[string]bool{}
	for _, id := range p.Delete {
		exists := slices.ContainsFunc(list, func(e *Entry) bool { return e.ID == id })
		if !exists && !p.resumed {
			return nil, fmt.Errorf("there is no finished backup %.100q", id)
		}
		doomed[id] = true
	}
	// The rules see only the rest, so that a backup of Delete replaces no other one.
	rest := only(list, func(e *Entry) bool { return !doomed[e.ID] })
	losesLastComplete := slices.ContainsFunc(list, isComplete) && !slices.ContainsFunc(rest, isComplete)
	if len(rest) == 0 || losesLastComplete {
		return nil, errors.New("a prune never deletes the last backup, or the last complete one")
	}
	if !p.hasRules() {
		return doomed, nil
	}
	kept := p.keptAmongCovering(rest)
	for _, e := range rest {
		switch {
		case kept[e] || e.maybeNewest:
		case e.State == Unreadable && !IsLost(e.err): // it may be the last complete one
			return nil, e.err
		default:
			doomed[e.ID] = true
		}
	}
	return doomed, nil
}

// checkKeepsNewest checks that the newest backup and the newest complete one stay, apart from those of Delete.
func (p Policy) checkKeepsNewest(list []*Entry, doomed map[string]bool) error {
	rest := only(list, func(e *Entry) bool { return !slices.Contains(p.Delete, e.ID) })
	for _, class := range [][]*Entry{rest, only(rest, isComplete)} {
		if len(class) == 0 {
			continue
		}
		if newest := class[len(class)-1]; doomed[newest.ID] {
			return fmt.Errorf("a prune would delete %s, the newest backup or the newest complete one", newest.ID)
		}
	}
	return nil
}

// keptAmongCovering returns the backups that the rules keep if each competes only with the later ones that cover it.
func (p Policy) keptAmongCovering(list []*Entry) map[*Entry]bool {
	kept := map[*Entry]bool{}
	keptOfAll := p.keptAmong(list)
	for i, e := range list {
		canReplace := func(later *Entry) bool { return later.covers(e, Selection{}) && later.isProvenFor(e) }
		covering := only(list[i+1:], canReplace)
		if len(covering) == len(list[i+1:]) { // the usual case, in which the rules need not run again
			kept[e] = keptOfAll[e]
		} else {
			kept[e] = p.keptAmong(slices.Concat(list[:i+1], covering))[e]
		}
	}
	return kept
}

// keptAmong returns the backups that the rules keep if each later one in list can replace each earlier one.
func (p Policy) keptAmong(list []*Entry) map[*Entry]bool {
	kept := map[*Entry]bool{}
	plausible := only(list, func(e *Entry) bool { return !e.emptied })
	// The rules apply to each class, so that partial or emptied backups never replace the others.
	for _, class := range [][]*Entry{list, only(list, isComplete), plausible, only(plausible, isComplete)} {
		p.keep(class, kept)
	}
	return kept
}

// uncovered returns the IDs of the backups that stay only because later ones do not cover them.
func (p Policy) uncovered(list []*Entry, doomed map[string]bool) (ids []string) {
	if !p.hasRules() {
		return nil
	}
	rest := only(list, func(e *Entry) bool { return !slices.Contains(p.Delete, e.ID) })
	kept := p.keptAmong(rest)
	for _, e := range rest {
		staysAnyway := kept[e] || e.maybeNewest
		if !doomed[e.ID] && !staysAnyway {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// keep adds the newest backup of list to kept, and those that a rule keeps.
func (p Policy) keep(list []*Entry, kept map[*Entry]bool) {
	count := max(1, p.Keep, p.countWithin(list))
	for _, e := range list[max(0, len(list)-count):] {
		kept[e] = true
	}
	keepPeriods(list, kept, p.KeepDaily, func(t time.Time) (int, int) { return t.Year(), t.YearDay() })
	keepPeriods(list, kept, p.KeepWeekly, time.Time.ISOWeek)
	keepPeriods(list, kept, p.KeepMonthly, func(t time.Time) (int, int) { return t.Year(), int(t.Month()) })
}

// countWithin returns how many of the newest backups KeepWithin keeps. An interval that would expire all earlier
// backups at once counts as a usual one, because it cannot be told from a clock that has jumped.
func (p Policy) countWithin(list []*Entry) int {
	if p.KeepWithin == 0 {
		return 0
	}
	left := p.KeepWithin
	usual := usualInterval(list)
	for i := len(list) - 1; i > 0; i-- {
		interval := list[i].Taken.Sub(list[i-1].Taken)
		if p.isJump(interval) {
			interval = usual
		}
		left -= interval
		if left < 0 {
			return len(list) - i
		}
	}
	return len(list)
}

// isJump reports whether the time between two backups cannot be told from a clock that has jumped; see countWithin.
func (p Policy) isJump(interval time.Duration) bool {
	return p.KeepWithin > 0 && interval > max(p.KeepWithin, 2*day)
}

// usualInterval returns the median time between backups, or 0 if there are too few to tell.
func usualInterval(list []*Entry) time.Duration {
	if len(list) < 3 {
		return 0
	}
	var intervals []time.Duration
	for i, e := range list[1:] {
		intervals = append(intervals, e.Taken.Sub(list[i].Taken))
	}
	slices.Sort(intervals)
	return intervals[(len(intervals)-1)/2]
}

// keepPeriods adds the newest backup of each of the last n periods to kept. A misdated backup stays as long as the
// periods around it, and stands for none of them.
func keepPeriods(list []*Entry, kept map[*Entry]bool, n int, period func(time.Time) (year, number int)) {
	seen := map[[2]int]bool{}
	for _, e := range slices.Backward(list) {
		year, number := period(e.Taken.UTC())
		switch key := [2]int{year, number}; {
		case len(seen) >= n:
			return
		case e.misdated():
			kept[e] = true
		case !seen[key]:
			kept[e] = true
			seen[key] = true
		}
	}
}

// warnings returns what is implausible about the backups that stay.
func (p Policy) warnings(list []*Entry, doomed map[string]bool) (warnings []string) {
	first := len(list) - p.countWithin(list)
	for i, e := range list {
		if doomed[e.ID] {
			continue
		}
		warnings = append(warnings, e.Warnings...)
		if i <= first {
			continue // KeepWithin does not keep the previous backup
		}
		previous := list[i-1]
		if !doomed[previous.ID] && p.isJump(e.Taken.Sub(previous.Taken)) {
			warnings = append(warnings, fmt.Sprintf("--keep-within does not count the long time "+
				"between the backups %s and %s, because a clock may have been wrong", previous.ID, e.ID))
		}
	}
	return warnings
}
