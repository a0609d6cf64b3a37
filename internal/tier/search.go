package tier

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// The catalog records each upload before it begins. Unless a new leader is known to lack records, its search of the bucket is
// therefore only a precaution against a loss in both the log and the catalog, and must not stop producers in a store outage.

const (
	precautionPatience = 3 * time.Second  // how long such a search is retried
	precautionTimeout  = 20 * time.Second // for one attempt

	catalogPatience = 15 * time.Second // how long a leader that still has its log rejects requests for lack of the catalog

	pingTimeout = 3 * time.Second
	pingAgeMax  = 2 * time.Second
)

var errNoResponse = errors.New("the object store fails or does not respond")

// A search is what a leader remembers between its attempts to search the bucket.
type search struct {
	tierAhead    bool // an attempt has found an upload with records that the log lacks
	failingSince time.Time
}

// comparing returns a filter that accepts all uploads, and records whether one is ahead of the log.
func (s *search) comparing(own logEnd) func(*remote.Segment) bool {
	return func(seg *remote.Segment) bool {
		s.tierAhead = s.tierAhead || own.precedes(seg)
		return true
	}
}

// lacksAnnounced reports whether a started or finished upload has records that the log lacks.
func (l logEnd) lacksAnnounced(view *catalog.View) bool {
	return l.tierEnd(slices.AppendSeq(finishedSegments(view.All()), view.Unfinished())) != nil
}

// A ping is the outcome of one read from the store.
type ping struct {
	ended time.Time
	ok    bool
}

// searchOrSkip calls searchBucket. If the search is a precaution and keeps failing, it returns the given view.
func (m *Manager) searchOrSkip(ctx context.Context, p *partition, t *tenure, log *commitlog.Log, view *catalog.View, own logEnd) (*catalog.View, error) {
	if p.replica.LostLog() || t.search.tierAhead || own.lacksAnnounced(view) {
		return m.searchBucket(ctx, p, t, log, view, own)
	}
	ctx, cancel := context.WithTimeout(ctx, precautionTimeout)
	defer cancel()
	began, searched, err := time.Now(), view, errNoResponse
	if m.storeResponds(ctx) {
		searched, err = m.searchBucket(ctx, p, t, log, view, own)
	}
	if err == nil || t.search.tierAhead || t.ctx.Err() != nil {
		return searched, err
	}
	if t.search.failingSince.IsZero() {
		t.search.failingSince = began
	}
	if time.Since(t.search.failingSince) < precautionPatience {
		return nil, err
	}
	m.o.Logger.Warn("cannot search the object store; the leader serves requests because __remote_log_metadata has no upload past its log",
		"partition", p.id, "log end", own.end, "err", err)
	return view, nil
}

// awaitCatalog calls Catalog.Await. It waits for a replay only until catalogPatience has passed in the tenure, so that an
// unreadable partition of the catalog does not hold up the queued leaders.
func (m *Manager) awaitCatalog(p *partition, t *tenure) (*catalog.View, error) {
	timeout := catalogPatience - time.Since(t.began)
	_, err := m.o.Catalog.Partition(p.id)
	if err == nil {
		timeout = catalogPatience
	} else if timeout <= 0 {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	return m.o.Catalog.Await(ctx, p.id)
}

// servesWithoutCatalog reports whether a waiting leader may serve although it cannot read the catalog, which may be
// corrupt. It may unless its log was lost, or the replayed records or the bucket show that the tier is ahead.
// After an unclean election, another replica may have uploaded more, so the leader needs a listing of the verified tier.
func (m *Manager) servesWithoutCatalog(p *partition, t *tenure, cause error) bool {
	waits, mustSearch := p.replica.AwaitsTier()
	log, err := p.replica.Log()
	mayLackRecords := func() bool { return p.replica.LostLog() || t.search.tierAhead }
	waiting := err == nil && waits
	if !waiting || mayLackRecords() || time.Since(t.began) < catalogPatience {
		return false
	}
	own := endOf(log, waits)
	view, err := m.o.Catalog.Partition(p.id)
	if err == nil && own.lacksAnnounced(view) {
		return false
	}
	ctx, cancel := context.WithTimeout(t.ctx, precautionTimeout)
	defer cancel()
	err = errNoResponse
	if m.storeResponds(ctx) {
		_, err = m.uploadsExcept(ctx, p.id, nil, newestUnrecorded, math.MaxInt64, t.search.comparing(own))
	}
	if t.search.tierAhead || t.ctx.Err() != nil {
		return false
	}
	if mustSearch && (err != nil || m.o.Gate.Permits(owner.Upload) != nil) {
		return false
	}
	m.o.Logger.Warn("cannot read __remote_log_metadata; the leader serves requests because no known upload is past its log",
		"partition", p.id, "log end", own.end, "err", errors.Join(cause, err))
	return true
}

// storeResponds reports whether a recent read has worked. The partitions share the result, so that they do not wait for a
// timeout one after another.
func (m *Manager) storeResponds(ctx context.Context) bool {
	last := m.lastPing.Load()
	if last != nil && time.Since(last.ended) < pingAgeMax {
		return last.ok
	}
	limited, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	ok := m.monitor.reachable(limited)
	if ctx.Err() == nil {
		m.lastPing.Store(&ping{time.Now(), ok})
	}
	return ok
}
