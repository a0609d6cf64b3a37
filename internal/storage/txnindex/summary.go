package txnindex

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Summary is what a later process needs to trust the transaction index of a healthy segment without a scan. The code
// that stores it must make sure that it is recalled only for the same .log file.
type Summary struct {
	pages  []segment.TxnPage
	open   []segment.OpenTxn // at the end of the segment
	closed []segment.OpenTxn // see result
}

// emptySummary is shared by all segments without transactions.
var emptySummary = new(Summary)

func newSummary(pages []segment.TxnPage, open, closed []segment.OpenTxn) *Summary {
	if len(pages)+len(open)+len(closed) == 0 {
		return emptySummary
	}
	return &Summary{pages, open, closed}
}

// Version increases whenever the summaries may have changed for another reason than an append.
func (x *Index) Version() uint64 { return x.version.Load() + x.generation.Load() }

// Summaries returns one element for each segment. It is nil unless the segment is verified and its readable markers
// alone decide its transactions. Summaries reads nothing.
func (x *Index) Summaries(v View) []*Summary {
	list := make([]*Summary, len(v.Segments))
	if x.producersWrong || !x.Recorded().IsEmpty() {
		return list
	}
	for i, s := range v.Segments {
		pages, ok := s.TxnPages()
		r := x.copyOfResult(s)
		if !ok || hasCorruption(s) || !r.restsOnMarkers() {
			continue
		}
		open := r.open
		if i == len(list)-1 { // see openIfSealed
			open = v.Producers.OpenTxns()
		}
		list[i] = newSummary(pages, open, r.closed)
	}
	return list
}

// Recall restores the summaries of an earlier process, before the log has readers. list has one element for each
// segment, which may be nil. What recovery has found takes precedence. Recall reads nothing.
func (x *Index) Recall(v View, list []*Summary) {
	if len(list) != len(v.Segments) || !x.Recorded().IsEmpty() {
		return
	}
	results := map[*segment.Segment]*result{}
	if old := x.results.Load(); old != nil {
		maps.Copy(results, *old)
	}
	for i, s := range v.Segments {
		m := list[i]
		if m == nil || s.TxnsComplete() || hasCorruption(s) {
			continue
		}
		if i == len(list)-1 && !slices.Equal(m.open, v.Producers.OpenTxns()) {
			x.producersWrong = true
			continue
		}
		s.RecallTxnPages(m.pages)
		open := openIfSealed(v, s, m.open)
		if len(open)+len(m.closed) > 0 {
			results[s] = &result{open: open, closed: m.closed}
		}
	}
	if len(results) > 0 {
		x.results.Store(&results)
	}
}
