package search

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A span is the offsets [start, end).
type span struct{ start, end int64 }

func (s span) length() int64 { return max(s.end-s.start, 0) }

// counts are the records that the filter has seen.
type counts struct{ scanned, failed int64 }

func (c counts) plus(d counts) counts  { return counts{c.scanned + d.scanned, c.failed + d.failed} }
func (c counts) minus(d counts) counts { return counts{c.scanned - d.scanned, c.failed - d.failed} }

// firstRank is the rank of a partition from which no record has been read.
const firstRank = math.MinInt64

// A position is the state of a partition that a cursor stores.
type position struct {
	id       int32
	resolved bool  // whether unread is known
	unread   span  // shrinks from one side
	rank     int64 // no unread record has a lower rank; see the package comment
	late     span  // the offsets for the second pass of a time range
}

func (p *position) finished() bool { return p.resolved && p.unread.length() == 0 }

// A partition is the state of one partition during one call.
type partition struct {
	position
	counts
	gaps    []Gap // may include offsets that have become unread again
	failure struct {
		offset int64
		err    error // of the first record for which the filter failed
	}

	leader   int32
	log      span  // the log start offset, and the end for the isolation level, as last seen
	unstable int64 // see Result.Unstable
	hidden   int64 // see Progress.Hidden

	// The sizes of the next fetch.
	size       int     // the bytes to aim for
	width      int64   // the offsets of the next window
	offsetSize float64 // bytes per offset in the last response, or 0
	batchSize  int     // the largest batch of the last response
	dense      int64   // there are too many records before this offset for the next window to start there
	window     *window // the offsets that are being read, or nil

	// Failed requests.
	err      error
	attempts int
	retryAt  time.Time
}

// unavailable reports whether the partition has failed too often to wait for it any longer.
func (p *partition) unavailable() bool { return p.attempts >= attemptsMax }

// unavailableGap describes the unread offsets of an unavailable partition.
func (p *partition) unavailableGap() Gap {
	g := Gap{Partition: p.id, First: -1, Last: -1, Reason: GapUnavailable, Detail: p.err.Error()}
	if p.resolved && p.unread.end != endless {
		g.First, g.Last = p.unread.start, p.unread.end-1
	}
	return g
}

func comparePartitions(a, b *partition) int {
	return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.id, b.id))
}

// A match is a record that the filter has accepted, with the state that makes it unread again.
type match struct {
	record *kgo.Record
	size   int
	from   *partition
	rank   int64
	before counts // of the partition, without this record and the ones that follow it in the search's order
}

// precedes reports whether m comes before every unread record of p.
func (m *match) precedes(p *partition) bool {
	return m.rank < p.rank || m.rank == p.rank && m.from.id <= p.id
}

// unread moves the partition back to m, unless it is already there or at an earlier record.
func (m *match) unread(forward bool) {
	p, offset := m.from, m.record.Offset
	switch {
	case forward && offset < p.unread.start:
		p.unread.start = offset
	case !forward && offset >= p.unread.end:
		p.unread.end = offset + 1
	default:
		return
	}
	p.rank, p.counts, p.window = m.rank, m.before, nil
}

// passedGaps returns the gaps outside the unread offsets in ascending order, and joins adjacent ones.
func (p *partition) passedGaps(forward bool) (list []Gap) {
	slices.SortFunc(p.gaps, func(a, b Gap) int { return cmp.Compare(a.First, b.First) })
	for _, g := range p.gaps {
		if forward {
			g.Last = min(g.Last, p.unread.start-1)
		} else {
			g.First = max(g.First, p.unread.end)
		}
		n := len(list)
		if n > 0 {
			g.First = max(g.First, list[n-1].Last+1)
		}
		switch {
		case g.First > g.Last:
		case n > 0 && list[n-1].Reason == g.Reason && list[n-1].Last+1 == g.First:
			list[n-1].Last = g.Last
		default:
			list = append(list, g)
		}
	}
	return list
}
