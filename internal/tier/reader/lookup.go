package reader

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// lookupAhead is how many bytes a lookup requests at a time.
const lookupAhead = 64 << 10

// A match is the result of a search by timestamp.
type match struct {
	segment.TimestampOffset
	ok bool
}

// Involved reports whether a lookup in a log may need the remote segments or their metadata.
func Involved(log *commitlog.Log, timestamp int64) bool {
	switch o := log.Offsets(); timestamp {
	case commitlog.Latest, commitlog.Earliest, commitlog.EarliestLocal:
		return false
	case commitlog.LatestTiered, commitlog.EarliestPendingUpload:
		return log.Tiered() && log.TieredEnd() < 0
	default:
		return o.LogStart < o.LocalStart()
	}
}

// Lookup is commitlog.Log.Lookup for both tiers. It waits for the store and for the replay of the metadata until ctx
// is done, and then returns the error of ctx. Its other errors are those of Read.
func (r *Reader) Lookup(ctx context.Context, s Source, q commitlog.LookupRequest) (segment.TimestampOffset, bool, error) {
	for {
		m, err := r.lookup(ctx, s, q)
		if err == nil && s.Log.LacksRemoteEpochs() { // the lookup has not seen all segments
			return m.TimestampOffset, false, catalog.ErrNotReady
		}
		if errors.Is(err, catalog.ErrNotReady) || err == errDeleted {
			if _, err = r.catalog.Await(ctx, s.Partition); err == nil && ctx.Err() == nil {
				continue
			}
		} else if err == nil {
			return m.TimestampOffset, m.ok, nil
		}
		if ctx.Err() != nil {
			r.Stats.ExpiredLookups.Add(1)
			return m.TimestampOffset, false, ctx.Err()
		}
		return m.TimestampOffset, false, r.failure(s, err)
	}
}

func (r *Reader) lookup(ctx context.Context, s Source, q commitlog.LookupRequest) (m match, err error) {
	a, err := r.begin(ctx, s, withDownloads)
	switch {
	case err != nil:
		return m, err
	case q.Timestamp == commitlog.LatestTiered || q.Timestamp == commitlog.EarliestPendingUpload:
		return a.uploadOffset(q.Timestamp), nil
	}
	for {
		if q.Timestamp == commitlog.MaxTimestamp {
			m, err = a.findMax()
		} else {
			m, err = a.findTime(q.Timestamp)
		}
		// A segment that local retention has deleted meanwhile may have been missed in both tiers.
		if err != nil || s.offsets().LocalStart() == a.offsets.LocalStart() || m.ok && q.Timestamp >= 0 && m.Offset < a.offsets.LocalStart() {
			searched := a.offsets.LocalStart()
			if m.ok && q.Timestamp >= 0 {
				searched = m.Offset
			}
			if err == nil && !s.Log.LacksRemoteEpochs() {
				err = a.checkCovered(searched)
			}
			m.ok = m.ok && m.Offset < s.Log.Offsets().Limit(q.Isolation)
			return m, err
		}
		if err := a.refresh(); err != nil {
			return m, err
		}
	}
}

// uploadOffset returns the last offset that is uploaded, or the first one that is not.
func (a *attempt) uploadOffset(which int64) match {
	offset := a.view.TieredEnd(a.history)
	if which == commitlog.EarliestPendingUpload {
		offset = max(offset+1, a.offsets.LocalStart())
	}
	return match{segment.TimestampOffset{Timestamp: -1, Offset: offset, LeaderEpoch: a.source.Log.EpochForOffset(offset)}, offset >= 0}
}

func (a *attempt) findLocal(timestamp int64) (m match, err error) {
	m.TimestampOffset, m.ok, err = a.source.Log.Lookup(commitlog.LookupRequest{Timestamp: timestamp, Isolation: commitlog.ReadLogEnd, From: a.source.From})
	return m, err
}

// findTime returns the first record whose timestamp is at least the given one.
func (a *attempt) findTime(timestamp int64) (m match, err error) {
	for s, ok := a.spanFrom(a.offsets.LogStart, timestamp); ok; s, ok = a.spanFrom(s.to, timestamp) {
		s, err = a.use(s, logPart, func(s span) (err error) {
			m, err = a.search(s, timestamp)
			return err
		})
		if err != nil || m.ok {
			return m, err
		}
	}
	return a.findLocal(timestamp)
}

// findMax returns the first record with the largest timestamp in both tiers. Kafka looks only at the local segments
// (KAFKA-17552).
func (a *attempt) findMax() (best match, err error) {
	if best, err = a.findLocal(commitlog.MaxTimestamp); err != nil {
		return best, err
	}
	if !best.ok {
		best.Timestamp = 0
	}
	type candidate struct{ from, timestamp int64 }
	var candidates []candidate
	for s, ok := a.spanFrom(a.offsets.LogStart, best.Timestamp); ok; s, ok = a.spanFrom(s.to, best.Timestamp) {
		candidates = append(candidates, candidate{s.from, s.MaxTimestamp})
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.timestamp, a.timestamp) })
	beats := func(timestamp, offset int64) bool {
		return !best.ok || timestamp > best.Timestamp || timestamp == best.Timestamp && offset < best.Offset
	}
	for _, c := range candidates {
		if !beats(c.timestamp, c.from) {
			break
		}
		var m match
		s, _ := a.spanFrom(c.from, c.timestamp)
		if _, err := a.use(s, logPart, func(s span) (err error) { m, err = a.searchMax(s); return err }); err != nil {
			return best, err
		}
		if m.ok && beats(m.Timestamp, m.Offset) {
			best = m
		}
	}
	return best, nil
}

// searchMax returns the first record of s with the largest timestamp. That is the segment's maximum, unless the record
// that has it is outside the span.
func (a *attempt) searchMax(s span) (m match, err error) {
	if m, err = a.search(s, s.MaxTimestamp); m.ok || err != nil {
		return m, err
	}
	err = a.eachRecord(s, 0, func(t segment.TimestampOffset) (atLeast int64) {
		m = match{t, true}
		return t.Timestamp + 1
	})
	return m, err
}

// search returns the first record of s whose timestamp is at least the given one.
func (a *attempt) search(s span, timestamp int64) (m match, err error) {
	err = a.eachRecord(s, timestamp, func(t segment.TimestampOffset) (atLeast int64) {
		m = match{t, true}
		return -1
	})
	return m, err
}

// eachRecord calls visit with the records of s whose timestamp is at least atLeast. visit returns the new value of
// atLeast, or a negative one to end the search.
func (a *attempt) eachRecord(s span, atLeast int64, visit func(segment.TimestampOffset) (atLeast int64)) error {
	from, err := a.searchStart(s, atLeast)
	if err != nil || from >= s.to {
		return err
	}
	c, err := a.open(span{s.Segment, from, s.to}, lookupAhead)
	if err != nil {
		return err
	}
	defer c.release()
	b, err := c.first()
	for ; err == nil && b.last < s.to; b, err = c.next(s.Size) {
		c.dropBefore(b.Position)
		if b.maxTimestamp < atLeast {
			continue
		}
		whole, _ := c.bytes(b.Position, b.Size) // the window has it
		if atLeast, err = visitRecords(whole, s.from, atLeast, visit); err != nil {
			return c.reject(&flaw{b.Position, int64(b.Size), b.BaseOffset, b.last + 1, err})
		}
		if atLeast < 0 {
			return nil
		}
	}
	if err == io.EOF {
		return nil
	}
	return c.reject(err)
}

// searchStart returns an offset of the batch at which the search for a timestamp in s begins.
func (a *attempt) searchStart(s span, timestamp int64) (int64, error) {
	entries, err := a.floor(s, remote.TimeIndex, timestamp)
	for _, entry := range entries {
		if entry.Value <= s.from {
			break
		}
		ok, err := a.matchesBatch(s.Segment, entry)
		if ok || err != nil {
			return entry.Value, err
		}
	}
	return s.from, err
}

// matchesBatch reports whether an entry of the time index points to a valid batch with its timestamp.
func (a *attempt) matchesBatch(seg *remote.Segment, entry remote.IndexEntry) (bool, error) {
	c, err := a.open(span{seg, entry.Value, seg.End + 1}, lookupAhead)
	if err != nil {
		return false, err
	}
	defer c.release()
	b, err := c.first()
	if _, flawed := err.(*flaw); flawed || err == io.EOF {
		return false, nil // the search reports the batch if it gets there
	}
	return b.maxTimestamp == entry.Key, err
}

func visitRecords(b record.Batch, from, atLeast int64, visit func(segment.TimestampOffset) int64) (int64, error) {
	var r record.Reader
	r.Open(b)
	defer r.Close()
	for atLeast >= 0 && r.Next() {
		if r.Timestamp >= atLeast && r.Offset >= from {
			atLeast = visit(segment.TimestampOffset{Timestamp: r.Timestamp, Offset: r.Offset, LeaderEpoch: b.LeaderEpoch()})
		}
	}
	return atLeast, r.Err()
}
