package console

import (
	"cmp"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// This file keeps live pages up to date, and tells the browser whether their data is current. console.js marks a page as
// stale if a patch says so, or if the stream has been silent for 9 seconds. Silence needs no message, so it also covers
// a frozen process and a lost network.

const (
	liveInterval    = 5 * time.Second // between the starts of two updates of a live page
	liveIntervalMax = time.Minute     // for a page that is slow to compute
	livePauseMin    = time.Second     // between the end of one update and the start of the next
)

// A freshness says how current the data of a page is.
type freshness struct {
	AgeMs *int64 `json:"ageMs,omitempty"` // of the data that the browser has after the patch; nil if the patch has none
	Stale string `json:"stale,omitempty"` // why there is no newer data; "" if the data is current
}

// loadedAt records that a page shows cached data. stale says why the cache has no newer data, or is nil.
func (p *page) loadedAt(t time.Time, stale error) {
	p.loaded, p.stale = t, stale
	p.note("This page is out of date", stale)
}

func (p *page) freshness() *freshness {
	f := &freshness{AgeMs: new(int64)}
	if !p.loaded.IsZero() {
		*f.AgeMs = time.Since(p.loaded).Milliseconds()
	}
	if p.stale != nil {
		f.Stale = shorten(500, p.stale.Error())
	}
	return f
}

// streamPage calls a page's handler at intervals, and sends the page's "live" template and its notes. An error marks the
// page as stale and does not end the stream, because the cluster may recover.
//
// A page that is slow to compute gets a longer interval, during which the event "alive" says that a broker still responds.
// The interval follows the fastest update, because the slower ones have usually waited for a broker that is down.
func (r *request) streamPage(h handler) error {
	pause := liveInterval
	if r.query.Has("refresh") { // the browser's data is already old
		pause = 0
		r.query.Del("refresh") // the page's links copy the query
	}
	return r.stream(func(s *eventStream) error {
		var interval time.Duration // 0 before the first update
		var due time.Time
		for backoff.Sleep(r.ctx, pause) == nil {
			start := time.Now()
			p, err := r.call(func(r *request) (*page, error) {
				if err := r.client.Ping(r.ctx); err != nil { // a cached page would not notice
					return nil, err
				}
				if interval > liveInterval {
					_ = s.event("alive", "", nil) // a lost connection ends r.ctx
				}
				if start.Before(due) {
					return nil, nil
				}
				return h(r)
			})
			took := time.Since(start)
			pause = max(liveInterval-took, livePauseMin)
			switch {
			case r.ctx.Err() != nil:
				return r.ctx.Err()
			case err != nil:
				due, err = time.Time{}, s.event("patch", "", patch{Freshness: &freshness{Stale: shorten(500, admin.ErrorText(err))}})
			case p != nil:
				interval = min(cmp.Or(interval, liveIntervalMax), max(liveInterval, 10*took))
				due, err = start.Add(interval), s.advance("", p.template,
					pendingPatch{patch{Target: "live", Freshness: p.freshness()}, "live", r.complete(p)},
					pendingPatch{patch{Target: "notes"}, "notes", p})
			}
			if err != nil {
				return err
			}
		}
		return r.ctx.Err()
	})
}
