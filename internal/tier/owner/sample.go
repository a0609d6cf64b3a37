package owner

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// About this many segments are read to recognize a place, and to check one that has a new URL.
const (
	samplesUsual      = 8
	samplesMoved      = 256
	concurrentSamples = 16
)

// A sample is a segment of the catalog, and the result of remote.Storage.Confirm.
type sample struct {
	remote.Segment
	encrypted bool
	err       error
}

// chooseSamples returns the newest and the oldest finished segment, and up to count others that are spread over the
// catalog. It ignores the segments up to the event timestamp accepted, unless that is 0.
func chooseSamples(views []*catalog.View, count int, accepted int64) (list []sample) {
	total, seen := 0, 0
	for _, v := range views {
		total += v.Len()
	}
	var newest, oldest remote.Segment
	var spread []remote.Segment
	for _, v := range views {
		for seg := range v.All() {
			if seg.State != remote.CopyFinished || accepted != 0 && seg.EventTimestamp <= accepted {
				continue
			}
			if seen == 0 || seg.EventTimestamp >= newest.EventTimestamp {
				newest = seg
			}
			if seen == 0 || seg.EventTimestamp < oldest.EventTimestamp {
				oldest = seg
			}
			if seen%(total/count+1) == 0 {
				spread = append(spread, seg)
			}
			seen++
		}
	}
	for _, seg := range append([]remote.Segment{newest, oldest}, spread...) {
		if seen > 0 && !slices.ContainsFunc(list, func(s sample) bool { return s.ID == seg.ID }) {
			list = append(list, sample{Segment: seg})
		}
	}
	return list
}

// readSamples stores the results in the samples. It returns an error only for a failure of the store. A segment that
// the store lists but does not return, as in an archive storage class, counts as present. With needsNewest that does not apply
// to the first sample, which shows how the tier is encrypted.
func readSamples(ctx context.Context, storage *remote.Storage, list []sample, needsNewest bool) error {
	for batch := range slices.Chunk(list, concurrentSamples) {
		var reading sync.WaitGroup
		for i := range batch {
			s := &batch[i]
			reading.Go(func() { s.encrypted, s.err = storage.Confirm(ctx, &s.Segment) })
		}
		reading.Wait()
		for _, s := range batch {
			if isOutage(s.err) && (needsNewest && s.ID == list[0].ID || !bucketOf(storage).lists(ctx, storage.Object(&s.Segment))) {
				return s.err
			}
		}
	}
	return nil
}

// isOutage reports whether an error of remote.Storage.Confirm says nothing about the segment.
func isOutage(err error) bool {
	return err != nil && !errors.Is(err, remote.ErrNoKey) && !errors.As(err, new(*remote.CorruptError))
}

// A place is what a broker has found out about the configured tier.
type place struct {
	url      string
	recorded bool  // it has the cluster's identity and the presence of an owner
	moved    bool  // no owner has used it under this URL
	expected bool  // this broker has owned a tier for its cluster before
	newest   int64 // see presence.Newest
	samples  []sample
}

const placeRemedy = "mount the folder or correct the bucket and prefix"

// check rejects a place that is not the cluster's tier, or only a stale or partial copy of it. A tier that has merely
// lost some objects passes, because a freeze would not bring them back.
func (p *place) check(keys keyring) error {
	missing := slices.DeleteFunc(slices.Clone(p.samples), func(s sample) bool { return !errors.Is(s.err, remote.ErrMissing) })
	most := 2*len(missing) > len(p.samples)
	looksWrong := func() bool { return most || p.expected || missing[0].ID == p.samples[0].ID }
	looksStale := func() bool { return p.moved || missing[0].EventTimestamp > p.newest }
	looksPartial := most && len(missing) > 2
	switch {
	case len(p.samples) == 0 && p.expected && !p.recorded:
		return frozen(wrongPlace, "%s is not this cluster's tier, because it lacks the cluster's record in %s; %s", p.url, Directory, placeRemedy)
	case len(missing) == 0:
	case !p.recorded && looksWrong():
		return frozen(wrongPlace, "%s is not this cluster's tier, because it lacks the cluster's record and %v; %s", p.url, missing[0].Segment, placeRemedy)
	case p.recorded && (looksStale() || looksPartial):
		return frozen(wrongPlace, "%s is a stale or partial copy of this cluster's tier, because it lacks %d of %d checked segments, such as %v; "+
			"complete the copy, %s; if the cluster has deleted these records, run gregor tier rebuild",
			p.url, len(missing), len(p.samples), missing[0].Segment, placeRemedy)
	}
	for _, s := range p.samples {
		if s.encrypted && !keys.encrypts() {
			return errPlainText(p.url)
		}
		if errors.Is(s.err, remote.ErrNoKey) {
			return frozen(wrongKey, "this broker cannot read the tier: %v; restart it with the right key files", s.err)
		}
	}
	return nil
}
