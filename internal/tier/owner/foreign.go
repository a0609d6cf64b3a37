package owner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/discarded"
)

const (
	// scanTimeout limits a scan, which lists the whole tier.
	scanTimeout = time.Hour
	// candidacyMax is how long before and after the last write of its presence a clone is assumed to have uploaded.
	candidacyMax = 5 * time.Minute
)

// A scan finds the uploads of other histories, and records them as discarded.
type scan struct {
	generation uuid.UUID // of the catalog that lists this history's uploads
	claimedMs  int64

	// A scan for a clone covers the objects written around a time, and ends by writing the object that done names.
	around time.Time
	done   string
}

// classify decides which listed uploads of a partition belong to another history. Both lists are sorted by start offset, and
// deletedEnd is the offset after the last deleted segment. An upload that starts in a gap of the catalog stays undecided,
// because the catalog may have lost it.
func (s *scan) classify(listed []remote.Listed, recorded []remote.Segment, deletedEnd int64, c discarded.Change) {
	own := map[uuid.UUID]bool{}
	for _, seg := range recorded {
		own[seg.ID] = true
	}
	covered := deletedEnd
	for _, l := range listed {
		for ; len(recorded) > 0 && recorded[0].Start <= l.Segment.Start; recorded = recorded[1:] {
			covered = max(covered, recorded[0].End+1)
		}
		switch {
		case own[l.Segment.ID]:
			c[l.Segment.ID] = false
		case l.Segment.Start >= covered && len(recorded) > 0:
		case s.around.IsZero() || l.Modified.Sub(s.around).Abs() <= candidacyMax:
			c[l.Segment.ID] = true
		}
	}
}

var errOtherCatalog = errors.New("__remote_log_metadata was recreated")

// run reads the catalog after the tier. An upload is recorded before it begins, so none of this cluster's can be missing.
// It leaves out the topics that the cluster lacks, because they may be another cluster's.
func (s *scan) run(ctx context.Context, o *Options, store objectstore.Store) error {
	img, found := o.Cluster.Facts().Image, map[remote.Partition][]remote.Listed{}
	err := o.Storage.List(ctx, func(l remote.Listed) error {
		p := l.Segment.Partition
		if img.TopicByID(p.TopicID) != nil {
			found[p] = append(found[p], remote.Listed{Segment: l.Segment, Modified: l.Modified})
		}
		return nil
	})
	if err != nil {
		return err
	}
	changes := map[uuid.UUID]discarded.Change{}
	for p, listed := range found {
		limited, cancel := context.WithTimeout(ctx, catalogPatience)
		view, err := o.Catalog.Await(limited, p)
		cancel()
		if err != nil {
			return fmt.Errorf("read the segments of %v from __remote_log_metadata: %w", p, err)
		}
		var deletedEnd int64
		last, hasDeleted := view.LastDeleted()
		if hasDeleted {
			deletedEnd = last.End + 1
		}
		if changes[p.TopicID] == nil {
			changes[p.TopicID] = discarded.Change{}
		}
		s.classify(listed, slices.Collect(view.All()), deletedEnd, changes[p.TopicID])
	}
	facts := o.Cluster.Facts()
	if facts.identity().Generation != s.generation {
		return errOtherCatalog
	}
	for id, c := range changes {
		err := discarded.Update(ctx, o.Storage, store, id, c, s.claimedMs)
		if err != nil {
			return err
		}
	}
	return nil
}

// nextScan returns the scan that is due after a successful check, or nil. A process whose metadata this cluster has lacked
// for some time is a clone. Each version of its presence causes one scan.
func (v *verifier) nextScan() *scan {
	if v.own.Role != roleOwner || !v.facts.Member {
		return nil
	}
	next := v.afterClaim
	for _, p := range v.peers {
		done := fmt.Sprint(p.scannedPrefix(), p.Sequence)
		switch {
		case p.generation != v.self.generation || !v.facts.lacks(p):
			p.lackedSince = time.Time{}
		case p.lackedSince.IsZero():
			p.lackedSince = time.Now()
		case next == nil && time.Since(p.lackedSince) >= lagPatience && !v.listed.has(done):
			next = &scan{generation: p.generation, around: p.listed.Modified, done: done}
		}
	}
	return next
}

// startScan passes the next scan to runScans, unless that is busy.
func (r *runner) startScan() {
	s := r.v.nextScan()
	if s == nil {
		return
	}
	select {
	case r.scans <- s:
		r.v.afterClaim = nil
	default:
	}
}

// runScans runs concurrently with the checks, because a broker that stops writing its presence loses the tier to a clone.
func (g *Gate) runScans(ctx context.Context, scans <-chan *scan) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-scans:
			_ = backoff.Retry(ctx, backoff.Exponential(time.Second, candidacyMax), func() bool { // fails only at shutdown
				err := g.scanAsOwner(ctx, s)
				if err != nil && ctx.Err() == nil {
					g.o.Logger.Warn("cannot record which uploads belong to a clone or a discarded history", "store", g.o.URL, "err", err)
				}
				return err == nil || MayHaveRival(err) || errors.Is(err, errOtherCatalog)
			})
		}
	}
}

// scanAsOwner runs a scan whose writes pass the Gate.
func (g *Gate) scanAsOwner(ctx context.Context, s *scan) error {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	gated := bucket{g.Store(), g.bucket.prefix}
	err := gatedStore{g.bucket.store, g}.change(ctx, Destroy, func() error { return s.run(ctx, &g.o, gated.store) })
	if err != nil || s.done == "" {
		return err
	}
	return gated.mark(ctx, s.done)
}
