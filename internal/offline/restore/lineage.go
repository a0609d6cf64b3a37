package restore

import (
	"cmp"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// An upload is a complete segment in the source.
type upload struct {
	remote.Segment
	outcomes []remote.Outcome
	keyID    string // "" for plain text
	failed   bool   // a read has found it corrupt or missing
}

// A history is a list of leader epochs, in ascending order.
type history []checkpoint.EpochEntry

// at returns the epoch of an offset, or -1 if the history begins after it.
func (h history) at(offset int64) int32 {
	i, _ := slices.BinarySearchFunc(h, offset+1, func(e checkpoint.EpochEntry, after int64) int { return cmp.Compare(e.StartOffset, after) })
	if i == 0 {
		return -1
	}
	return h[i-1].Epoch
}

// within returns the epochs of the offsets from start to end, inclusive. The first entry begins at start or later.
func (h history) within(start, end int64) (part history) {
	if first := h.at(start); first >= 0 {
		part = history{{Epoch: first, StartOffset: start}}
	}
	for _, e := range h {
		if e.StartOffset > start && e.StartOffset <= end && h.at(e.StartOffset) == e.Epoch {
			part = append(part, e)
		}
	}
	return part
}

func (u *upload) lastEpoch() int32 { return history(u.Epochs).at(u.End) }

// newest returns the upload that ends the restored log: the one that reaches furthest in the latest leader epoch. After
// an unclean election, a former leader's upload may reach further, but the cluster has discarded those records.
func newest(uploads []*upload) *upload {
	return slices.MaxFunc(uploads, func(a, b *upload) int {
		return cmp.Or(cmp.Compare(a.lastEpoch(), b.lastEpoch()), cmp.Compare(a.End, b.End), cmp.Compare(a.Size, b.Size))
	})
}

// validEnd returns the last offset up to which the records of u, from offset from on, were written in the epochs of h.
// Records with the same offset and epoch are the same records.
func (u *upload) validEnd(h history, from int64) int64 {
	own, end := history(u.Epochs), u.End
	from = max(from, u.Start)
	if own.at(from) != h.at(from) {
		return math.MinInt64
	}
	for _, e := range slices.Concat(own, h.within(from, u.End)) {
		if at := e.StartOffset; at > from && at <= end && own.at(at) != h.at(at) {
			end = at - 1
		}
	}
	return end
}

// A link is a part of the restored log. Its upload is nil if the bucket lacks these offsets.
type link struct {
	*upload
	first, last int64
}

// chain covers the offsets from start to the end of top with the fewest uploads that belong to h. uploads is sorted by
// start offset. The last link is top.
func chain(uploads []*upload, top *upload, h history, start int64) (links []link) {
	for at, next := start, 0; at <= top.End; {
		if at >= top.Start {
			return append(links, link{top, at, top.End})
		}
		best := link{nil, at, at - 1}
		for ; next < len(uploads) && uploads[next].Start <= at; next++ {
			u := uploads[next]
			end := min(u.validEnd(h, at), top.End-1)
			if end > best.last || end == best.last && best.upload != nil && u.End == end && (best.End > end || u.Size > best.Size) {
				best.upload, best.last = u, end
			}
		}
		if best.upload == nil {
			best.last = uploads[next].Start - 1 // top is among the remaining uploads
			if n := len(links); n > 0 && links[n-1].upload == nil {
				best.first, links = links[n-1].first, links[:n-1]
			}
		}
		links, at = append(links, best), best.last+1
	}
	return links
}
