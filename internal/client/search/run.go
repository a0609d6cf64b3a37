package search

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// overtimeMax is how long Run may exceed its time budget in order to finish a request or to make progress. It is
	// longer than requestTimeout, so that a call with a small budget can tell that a leader is unavailable.
	overtimeMax = 2 * requestTimeout

	progressInterval = 100 * time.Millisecond
)

// Run returns the next page of a search. It calls progress, if that is not nil, on the caller's goroutine, at most ten
// times a second. If ctx ends or partitions are unavailable, the result is partial and says so. The error matches
// ErrInvalidQuery, admin.NotFound or admin.Denied, or means that no broker responded.
func Run(ctx context.Context, brokers admin.Brokers, q Query, progress func(Progress)) (*Result, error) {
	r, err := open(ctx, brokers, q, false)
	if err != nil {
		return nil, err
	}
	defer r.close()
	result, err := r.search(ctx, progress)
	if err != nil {
		return nil, err
	}
	if result.Warning, err = r.checkPositions(); err != nil {
		return nil, err
	}
	r.markUncommitted(ctx, result.Records)
	return result, nil
}

// A page collects the matches of one call of Run.
type page struct {
	*reader
	found    []match // in order; an unread record may still precede any of them
	full     bool    // whether found has no room for a later match
	advanced bool    // whether the cursor has moved past data, so that the call may stop

	// lost is the time spent on requests that failed. It does not count against the budget, because one unresponsive
	// leader would otherwise leave no time for the others, in every call.
	lost time.Duration
}

func (r *reader) search(ctx context.Context, progress func(Progress)) (*Result, error) {
	start := time.Now()
	ctx, cancel := context.WithDeadline(ctx, start.Add(r.q.Budget.Time).Add(overtimeMax))
	defer cancel()
	g, queue, reported := &page{reader: r}, slices.Clone(r.parts), start
	for {
		queue = g.waiting(queue[:0])
		switch {
		case len(queue) == 0 || g.excludes(queue[0]):
			return g.result(StoppedLimit), nil
		case ctx.Err() != nil || g.advanced && time.Since(start)-g.lost >= r.q.Budget.Time:
			return g.result(StoppedTime), nil
		case g.advanced && r.bytes >= r.q.Budget.Bytes:
			return g.result(StoppedBytes), nil
		}
		if progress != nil && time.Since(reported) >= progressInterval {
			progress(g.progress(len(g.found)))
			reported = time.Now()
		}
		if err := g.step(ctx, queue); err != nil {
			return nil, err
		}
	}
}

// waiting appends the partitions that are still to be read, in the order of their ranks.
func (g *page) waiting(queue []*partition) []*partition {
	for _, p := range g.parts {
		if !p.finished() && !p.unavailable() {
			queue = append(queue, p)
		}
	}
	slices.SortFunc(queue, comparePartitions)
	return queue
}

// excludes reports whether the page has no room for any unread record of p.
func (g *page) excludes(p *partition) bool { return g.full && g.found[len(g.found)-1].precedes(p) }

// step sends the next requests to one leader. It fixes all ranges before it fetches.
func (g *page) step(ctx context.Context, queue []*partition) error {
	first := queue[0]
	for _, p := range queue {
		if !p.resolved && (first.resolved || p.retryAt.Before(first.retryAt)) {
			first = p
		}
	}
	defer func(start time.Time) {
		if first.attempts > 0 {
			g.lost += time.Since(start)
		}
	}(time.Now())
	_ = backoff.Sleep(ctx, time.Until(first.retryAt))
	if err := g.refresh(ctx); err != nil {
		return err
	}
	var group []*partition
	size, now := 0, time.Now()
	for _, p := range queue {
		if p != first && (p.leader != first.leader || p.resolved != first.resolved || p.retryAt.After(now)) {
			continue
		}
		if p.resolved {
			if size += g.fetchSize(p); p != first && (size > fetchSizeMax || g.excludes(p)) {
				break
			}
		}
		group = append(group, p)
	}
	if !first.resolved {
		return g.resolve(ctx, group)
	}
	return g.fetch(ctx, group, fetchWait, func(p *partition) bool {
		w := p.window
		if matches, closed := g.closeWindow(p); closed {
			g.advanced = g.advanced || p == first && (w.batches > 0 || len(w.gaps) > 0 || p.finished())
			g.merge(matches)
		} else if p != first && g.openBytes() > g.q.resultBytes() {
			p.window = nil
		}
		return true
	})
}

// openBytes returns the size of the matches in all windows.
func (g *page) openBytes() (size int) {
	for _, p := range g.parts {
		if p.window != nil {
			size += p.window.size
		}
	}
	return size
}

// merge adds the next matches of a partition, and makes those unread that no longer fit in the page.
func (g *page) merge(matches []match) {
	if len(matches) == 0 {
		return
	}
	// Merge from the back, so that only the matches that follow the new ones move.
	old := len(g.found)
	g.found = append(g.found, matches...)
	for i, j := old-1, len(matches)-1; j >= 0; {
		if m := &matches[j]; i >= 0 && cmp.Or(cmp.Compare(g.found[i].rank, m.rank), cmp.Compare(g.found[i].from.id, m.from.id)) > 0 {
			g.found[i+j+1] = g.found[i]
			i--
		} else {
			g.found[i+j+1] = *m
			j--
		}
	}
	keep, size := 1, g.found[0].size
	for ; keep < min(len(g.found), g.q.Limit) && size+g.found[keep].size <= g.q.resultBytes(); keep++ {
		size += g.found[keep].size
	}
	g.full = g.full || keep == g.q.Limit || keep < len(g.found)
	g.truncate(keep)
}

// truncate keeps the first n matches, and makes the others unread.
func (g *page) truncate(n int) {
	for i := range g.found[n:] {
		g.found[n+i].unread(g.q.Oldest)
	}
	clear(g.found[n:])
	g.found = g.found[:n]
}

func (g *page) progress(matched int) Progress {
	result := Progress{Bytes: g.bytes, Matched: int64(matched), OffsetsTotal: g.total, OffsetsDone: g.total}
	for _, p := range g.parts {
		result.Scanned += p.scanned
		result.Failed += p.failed
		result.OffsetsDone -= p.unread.length() + p.late.length()
	}
	result.OffsetsDone = max(0, min(result.OffsetsDone, g.total)) // the cursor is untrusted
	return result
}

// result ends the call. It returns the matches that no unread record can precede, and leaves the others to the next call.
func (g *page) result(stopped string) *Result {
	if queue := g.waiting(nil); len(queue) > 0 {
		if n := slices.IndexFunc(g.found, func(m match) bool { return !m.precedes(queue[0]) }); n >= 0 {
			g.truncate(n)
		}
	}
	result := &Result{Progress: g.progress(len(g.found)), Stopped: stopped, Skipped: g.skipped}
	for _, m := range g.found {
		result.Records = append(result.Records, m.record)
	}
	readable := false
	for _, p := range g.parts {
		for _, gap := range p.passedGaps(g.q.Oldest) {
			result.Gaps, result.Skipped = append(result.Gaps, gap), result.Skipped+gap.Last-gap.First+1
		}
		if !p.finished() && p.unavailable() {
			result.Gaps = append(result.Gaps, p.unavailableGap())
		} else if !p.finished() {
			readable = true
		}
		result.Unstable += p.unstable
		result.FirstFailure = cmp.Or(result.FirstFailure, p.failureText())
	}
	if !readable && g.startSecondPass() {
		readable, result.Stopped = true, StoppedOrder
	}
	result.Cursor = g.cursor(result.Skipped)
	switch {
	case readable:
	case result.Cursor != "":
		result.Stopped = StoppedUnavailable
	case result.Skipped > 0:
		result.Stopped = StoppedGaps
	default:
		result.Complete, result.Stopped = true, ""
	}
	return result
}

// failureText describes the partition's first record for which the filter failed, or returns "".
func (p *partition) failureText() string {
	if p.failed == 0 {
		return ""
	}
	return fmt.Sprintf("partition %d offset %d: %v", p.id, p.failure.offset, p.failure.err)
}
