package tier

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// The catalog records each upload before it begins. Unless a new leader is known to lack records, its search of the bucket is
// therefore only a precaution against a loss in both the log and the catalog, and must not stop producers in a store outage.

const (
	precautionPatience = 3 * time.Second  // how long such a search is retried
	precautionTimeout  = 20 * time.Second // for one attempt

	pingTimeout = 3 * time.Second
	pingAgeMax  = 2 * time.Second
)

var errNoResponse = errors.New("the object store fails or does not respond")

// A search is what a leader remembers between its attempts to search the bucket.
type search struct {
	tierAhead    bool // an attempt has found an upload with records that the log lacks
	failingSince time.Time
}

// A ping is the outcome of one read from the store.
type ping struct {
	ended time.Time
	ok    bool
}

// searchOrSkip calls searchBucket. If the search is a precaution and keeps failing, it returns the given view.
func (m *Manager) searchOrSkip(ctx context.Context, p *partition, t *tenure, log *commitlog.Log, view *catalog.View, own logEnd) (*catalog.View, error) {
	announced := slices.AppendSeq(finishedSegments(view.All()), view.Unfinished())
	if p.replica.LostLog() || t.search.tierAhead || own.tierEnd(announced) != nil {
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
