package search

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// pollInterval is the time between the fetches of a tail that has caught up. A tail polls because a waiting fetch
	// would be woken by every produce request, and would delay the fetches from other leaders.
	pollInterval = 200 * time.Millisecond

	// heartbeatInterval is the longest time without a call of deliver, unless a request is slow.
	heartbeatInterval = time.Second

	// discoveryInterval is how often a tail looks for new partitions.
	discoveryInterval = 10 * time.Second

	// tailLimit is the default for the records of one partition in one delivery.
	tailLimit = 1000
)

// Tail delivers the matching records from q.From, by default the current end, until ctx ends or deliver fails. It
// returns nil if ctx has ended. It ignores q.To, q.Ranges, q.Oldest and q.Budget. The records of each partition are in order, and
// none is dropped if deliver is slow. Partitions that are added to the topic are read from their beginning.
//
// The first call of deliver has no records. Later calls come at least once a second, also without records. The counts
// in Progress cover the whole tail, and OffsetsTotal minus OffsetsDone is its lag. Cursor resumes after the records.
// Gaps has the offsets that were skipped since the previous call, and all partitions that are currently unavailable.
func Tail(ctx context.Context, brokers admin.Brokers, q Query, deliver func(records []*kgo.Record, p Progress) error) error {
	q.From, q.To, q.Oldest, q.Limit = cmp.Or(q.From, new(admin.End())), nil, true, cmp.Or(q.Limit, tailLimit)
	q.Ranges = nil
	r, err := open(ctx, brokers, q, true)
	if err == nil {
		defer r.close()
		err = (&tail{reader: r, deliver: deliver}).run(ctx)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

type tail struct {
	*reader
	deliver   func([]*kgo.Record, Progress) error
	found     []match // not delivered yet
	matched   int64
	done      int64 // offsets
	delivered time.Time
	turn      int // rotates the first partition of a fetch, which is the only one that is sure to get data
}

func (t *tail) run(ctx context.Context) error {
	for discovered := (time.Time{}); ctx.Err() == nil; t.turn++ {
		if time.Since(discovered) >= discoveryInterval {
			t.stale, discovered = true, time.Now()
		}
		t.discover()
		if err := t.refresh(ctx); err != nil {
			return err
		}
		for _, group := range t.groups(false) {
			if err := t.resolve(ctx, group); err != nil {
				return err
			}
		}
		if time.Since(t.delivered) >= heartbeatInterval {
			if err := t.flush(ctx); err != nil {
				return err
			}
		}
		before := t.done
		for _, group := range t.groups(true) {
			if err := t.poll(ctx, group); err != nil {
				return err
			}
		}
		if t.done == before || t.lag() == 0 {
			_ = backoff.Sleep(ctx, pollInterval)
		}
	}
	return nil
}

// discover adds the partitions that the topic has gained. The first fetch skips any offsets that are already deleted.
func (t *tail) discover() {
	for id := t.parts[len(t.parts)-1].id + 1; len(t.q.Partitions) == 0 && id < t.count; id++ {
		t.add(position{id: id, resolved: true, unread: span{0, endless}, rank: firstRank})
		t.stale = true
	}
}

// groups returns the partitions that are resolved or not, and whose backoff has ended, by leader.
func (t *tail) groups(resolved bool) (groups [][]*partition) {
	index, now := map[int32]int{}, time.Now()
	for _, p := range t.parts {
		if p.resolved != resolved || p.retryAt.After(now) {
			continue
		}
		i, ok := index[p.leader]
		if !ok {
			i, index[p.leader], groups = len(groups), len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], p)
	}
	return groups
}

// poll fetches from one leader and delivers the matches.
func (t *tail) poll(ctx context.Context, group []*partition) error {
	// Start with a partition that is known to lag, if there is one.
	first := t.turn % len(group)
	group = slices.Concat(group[first:], group[:first])
	first = max(0, slices.IndexFunc(group, func(p *partition) bool { return p.unread.start < p.log.end }))
	size := 0
	err := t.fetch(ctx, slices.Concat(group[first:], group[:first]), 0, func(p *partition) bool {
		before := p.unread.start
		matches, _ := t.closeWindow(p)
		t.found, t.done = append(t.found, matches...), t.done+p.unread.start-before
		for _, m := range matches {
			size += m.size
		}
		p.rank = firstRank // a tail has no order across deliveries, and its cursor is shorter without ranks
		return size < t.q.resultBytes()
	})
	if err != nil || len(t.found) == 0 {
		return err
	}
	return t.flush(ctx)
}

func (t *tail) lag() (offsets int64) {
	for _, p := range t.parts {
		if p.resolved && p.attempts == 0 {
			offsets += span{p.unread.start, p.log.end}.length()
		}
	}
	return offsets
}

// flush calls deliver.
func (t *tail) flush(ctx context.Context) error {
	slices.SortStableFunc(t.found, func(a, b match) int { return cmp.Compare(a.rank, b.rank) })
	var records []*kgo.Record
	for _, m := range t.found {
		records = append(records, m.record)
	}
	t.markUncommitted(ctx, records)
	t.found, t.matched = nil, t.matched+int64(len(records))
	progress := Progress{Bytes: t.bytes, Matched: t.matched, OffsetsDone: t.done, OffsetsTotal: t.done + t.lag(), Cursor: t.cursor(0)}
	for _, p := range t.parts {
		progress.Scanned += p.scanned
		progress.Failed += p.failed
		progress.Hidden += p.hidden
		progress.FirstFailure = cmp.Or(progress.FirstFailure, p.failureText())
		progress.Gaps, p.gaps = append(progress.Gaps, p.passedGaps(true)...), nil
		if p.attempts > 0 {
			progress.Failing++
		}
		if p.unavailable() {
			progress.Gaps = append(progress.Gaps, p.unavailableGap())
		}
	}
	err := t.deliver(records, progress)
	t.delivered = time.Now()
	return err
}
