package create

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// The markers of a transaction reach its partitions at different times, so the ends of the logs at one moment can split it.
// Nothing in a batch names its transaction, unless the producer raises its epoch for each one. The cut therefore uses the order
// of events: a coordinator decides a transaction only after all of its records are committed, and writes the markers after
// that. If poll number n of the high watermarks shows a marker, poll n+1 shows all records of that transaction. Records that poll
// n+1 lacks belong to a later one. archive.Align moves the ends back until that holds for every marker before them.
//
// A transaction with records in poll 1 may have had markers before poll 0, so the cut must include it. If it does not, the
// observation is repeated for longer.

const (
	firstWindow  = 100 * time.Millisecond
	longWindow   = 1600 * time.Millisecond // a transaction that stays open for this long is taken not to have been decided
	pollInterval = time.Millisecond
	polledMax    = 1 << 20 // offsets in one observation
	attemptsMax  = 10
	tailsMax     = 4 // cuts whose tails are copied
)

// A cut is the one time of a backup. Its log start offsets are read before its group offsets, and those before its ends. A restored
// group therefore finds all records that it has not read, and the results of all that it has.
type cut struct {
	time   time.Time
	ends   offsets
	groups *groupOffsets
	notes  []string // what makes the cut inexact

	gaps []archive.Gap

	split, compacted bool // reasons to try again
}

// copyToCut copies all partitions up to a cut. It chooses another one if records are deleted before it has read them.
func (r *run) copyToCut(ctx context.Context) (*cut, error) {
	for attempt := 1; ; attempt++ {
		c, err := r.chooseCut(ctx)
		if err != nil {
			return nil, err
		}
		if err := r.copyAll(ctx, r.partitions(func(p *partition) bool { return !p.compacted }), c.ends, (*fetcher).copyRest); err != nil {
			return nil, err
		}
		for _, p := range r.partitions(anyPartition) {
			if end := min(p.log.Start, c.ends[p]); *p.cutStart < end {
				c.gaps = append(c.gaps, newGap(archive.Incomplete, p.id.Topic, corruptOffsets(p.id, [2]int64{*p.cutStart, end - 1}),
					errors.New("they were deleted before the backup could read them; run it again, with a higher --throttle if it has one")))
			}
		}
		if c.gaps == nil || attempt == tailsMax {
			return c, nil
		}
	}
}

// chooseCut returns the first exact cut, or the last attempt. The compacted partitions are copied up to it.
func (r *run) chooseCut(ctx context.Context) (*cut, error) {
	for attempt, window := 1, firstWindow; ; attempt++ {
		c, err := r.tryCut(ctx, window)
		switch {
		case err != nil:
			return nil, err
		case !c.split && !c.compacted, attempt == attemptsMax:
			return c, nil
		case c.split:
			window = min(2*window, longWindow)
		}
	}
}

func (r *run) tryCut(ctx context.Context, window time.Duration) (*cut, error) {
	if err := r.discover(ctx); err != nil {
		return nil, err
	}
	leaders := r.latest()
	starts, err := r.offsets(ctx, r.partitions(anyPartition), source.Start)
	if err != nil {
		return nil, err
	}
	for p, start := range starts {
		p.cutStart = &start
	}
	groups, err := r.readGroups(ctx)
	if err != nil {
		return nil, err
	}
	list := r.partitions(anyPartition)
	stable, err := r.offsets(ctx, list, source.LastStable)
	if err != nil {
		return nil, err
	}
	maps.Copy(stable, groups.stable)
	o, err := r.observe(ctx, stable, window)
	if err != nil {
		return nil, err
	}
	c := &cut{time: o.time, ends: o.poll(max(o.count-2, 0)), groups: groups}
	compacted := r.partitions(isCompacted)
	if err := r.copyAll(ctx, compacted, c.ends, (*fetcher).copyRest); err != nil {
		return nil, err
	}
	tails, err := r.readTails(ctx, o, stable, groups)
	if err != nil {
		return nil, err
	}
	c.align(tails, window)
	c.checkReads(o.count, len(tails), compacted)
	c.notes = append(c.notes, groups.finish(c.ends, tails)...)
	return c, r.checkLeaders(ctx, c, leaders)
}

// checkLeaders marks the cut for another attempt if a leader has changed since the metadata before it. A former leader that is cut
// off from its cluster keeps reporting its old end, while the other partitions advance.
func (r *run) checkLeaders(ctx context.Context, c *cut, before *source.Metadata) error {
	if _, err := r.readPlacement(ctx); err != nil {
		return err
	}
	if r.Cluster.Precedes(before, r.latest()) {
		c.split = true
		c.notes = append(c.notes, "leaders changed at the end of the backup, so a partition may end early, and a transaction may be restored in only some of its partitions")
	}
	return nil
}

// checkReads marks the cut for another attempt if there were too few polls to match the transactions of the tails, or if
// compaction has removed records before they were copied.
func (c *cut) checkReads(polls, tails int, compacted []*partition) {
	if polls < 2 && tails > 0 {
		c.split, c.notes = true, append(c.notes, "the cluster's offsets could not be read reliably, so a transaction may be restored in only some of its partitions")
	}
	var names []string
	for _, p := range compacted {
		if p.sawGaps && p.err == nil {
			names = append(names, p.id.String())
		}
	}
	if names != nil {
		c.compacted = true
		c.groups.gaps = append(c.groups.gaps, newGap(archive.Incomplete, "", "the keys of "+abbreviate(names)+" that were overwritten during the backup",
			errors.New("compaction kept removing the newest records before they were read; raise min.compaction.lag.ms")))
	}
}

func abbreviate(names []string) string {
	const listed = 5
	if len(names) > listed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:listed], ", "), len(names)-listed)
	}
	return strings.Join(names, ", ")
}

// An observation is a series of polls of the high watermarks. Each poll begins after the previous one has ended.
type observation struct {
	time  time.Time // before the poll before the last one
	count int
	ends  map[*partition][]int64 // ascending
}

func (o *observation) poll(n int) offsets {
	result := make(offsets, len(o.ends))
	for p, ends := range o.ends {
		result[p] = ends[n]
	}
	return result
}

// seen returns the number of the first poll that shows an offset, or the number of polls.
func (o *observation) seen(p *partition, offset int64) int64 {
	return int64(sort.Search(o.count, func(n int) bool { return o.ends[p][n] > offset }))
}

// observe polls the partitions in stable. It ends early if no transaction was open and nothing is written.
func (r *run) observe(ctx context.Context, stable offsets, window time.Duration) (*observation, error) {
	previous := time.Now()
	first, err := r.offsets(ctx, slices.Collect(maps.Keys(stable)), source.HighWatermark)
	if err != nil {
		return nil, err
	}
	o, list := &observation{time: previous, count: 1, ends: map[*partition][]int64{}}, slices.Collect(maps.Keys(first))
	for p, end := range first {
		o.ends[p] = []int64{end}
	}
	interval := max(pollInterval, window*time.Duration(len(list))/polledMax)
	for began, attempt := time.Now(), 1; attempt < 8 || time.Since(began) < window; attempt++ {
		now := time.Now()
		ends, failed := r.query(ctx, list, source.HighWatermark)
		if len(failed) == 0 {
			for p, end := range ends {
				o.ends[p] = append(o.ends[p], max(end, o.ends[p][o.count-1]))
			}
			o.time, o.count, previous = previous, o.count+1, now
		}
		if len(failed) > 0 || !slices.ContainsFunc(list, func(p *partition) bool { return ends[p] != stable[p] }) {
			break
		}
		if err := backoff.Sleep(ctx, interval-time.Since(now)); err != nil {
			return nil, err
		}
	}
	return o, ctx.Err()
}

// A tail is the part of a log that was written during an observation, with the transactions that were open before it.
type tail struct {
	archive.Tail
	floor   int64 // the end in the first poll
	commits []commit
	unread  bool // transactions may be missing
}

// readTails returns the tails of the partitions that have any.
func (r *run) readTails(ctx context.Context, o *observation, stable offsets, groups *groupOffsets) (map[*partition]*tail, error) {
	var list []*partition
	tails := map[*partition]*tail{}
	for p, ends := range o.ends {
		if p.err == nil && stable[p] < ends[o.count-1] {
			list, tails[p] = append(list, p), &tail{End: ends[max(o.count-2, 0)], floor: ends[0]}
		}
	}
	var mu sync.Mutex
	err := r.each(ctx, list, func(ctx context.Context, f *fetcher, p *partition) error {
		t := tails[p]
		if p.scanned <= stable[p] {
			p.transactions, p.scanned = archive.Transactions{}, stable[p]
		}
		add := func(f archive.Fragment, latest int64) {
			t.Fragments = append(t.Fragments, archive.Timed{Fragment: f, Earliest: o.seen(p, f.Last) - 1, Latest: latest})
		}
		err := f.scan(ctx, p, p.scanned, o.ends[p][o.count-1], func(b record.Batch) {
			fragment, ended := p.transactions.Add(b)
			p.scanned = b.NextOffset()
			if ended && fragment.Committed && fragment.Marker >= t.floor {
				add(fragment, o.seen(p, fragment.Marker))
			}
			if p.groupsLog {
				mu.Lock()
				defer mu.Unlock()
				groups.follow(t, b, fragment, ended)
			}
		})
		for _, fragment := range p.transactions.Open() {
			add(fragment, int64(o.count))
		}
		if errors.Is(err, commitlog.ErrOffsetOutOfRange) || isCorruption(err) {
			t.unread, err = true, nil
		}
		return err
	})
	return tails, err
}

// scan passes the batches from start to before end to visit.
func (f *fetcher) scan(ctx context.Context, p *partition, start, end int64, visit func(record.Batch)) error {
	for start < end {
		set, err := f.fetch(ctx, p, start, end, fetchSize)
		if err != nil {
			return err
		}
		for b := range record.Batches(set) {
			start = b.NextOffset()
			if start <= end {
				visit(b)
			}
		}
	}
	return nil
}

// align lowers the ends so that no transaction is split. It sets c.split if that is not certain.
func (c *cut) align(tails map[*partition]*tail, window time.Duration) {
	var list []*archive.Tail
	for _, t := range tails {
		list = append(list, &t.Tail)
	}
	archive.Align(list)
	var uncertain, open []string
	for p, t := range tails {
		early := func(isOpen bool) bool {
			return slices.ContainsFunc(t.Fragments, func(f archive.Timed) bool { return t.Excludes(&f) && f.Earliest <= 0 && f.Marker < 0 == isOpen })
		}
		if t.unread || early(false) {
			uncertain = append(uncertain, p.id.String())
		} else if early(true) {
			open = append(open, p.id.String())
		}
		c.ends[p] = t.End
	}
	slices.Sort(uncertain)
	slices.Sort(open)
	c.split = uncertain != nil || open != nil && window < longWindow
	if uncertain != nil {
		c.notes = append(c.notes, "the transactions at the end of "+abbreviate(uncertain)+" could not be matched, so one of them may be restored in only some of its partitions")
	}
	if open != nil {
		c.notes = append(c.notes, "a transaction was open in "+abbreviate(open)+" throughout the end of the backup; a restore aborts it")
	}
}
