package owner

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	checkTimeout   = 2 * time.Minute
	checkSlow      = 15 * time.Second
	releaseTimeout = time.Second
	// factsInterval is how often a Gate finds out, without a request, whether a check is due.
	factsInterval = time.Second
	retryMin      = 20 * time.Millisecond
	retryMax      = 15 * time.Second
)

// A Listener receives the events of a Gate. Its methods must not block.
type Listener interface {
	// GateOpened is called when the Gate permits more than before, or has verified the place again.
	GateOpened()
	// StoreFailed is called when a request of the Gate fails or hangs.
	StoreFailed()
}

// A runner is the state of Gate.Run.
type runner struct {
	*Gate
	v        verifier
	listener Listener
	scans    chan *scan

	retry   backoff.Backoff
	retryAt time.Time // of a check that has not succeeded
	logged  bool      // the current freeze

	freezes   int    // counts those that a claim could override
	claimable cause  // of the latest one, until it has ended
	lastClaim string // the value of ClaimKey at the last check
}

// Run verifies the tier until ctx is done, and then records the clean shutdown in it.
func (g *Gate) Run(ctx context.Context, l Listener) {
	defer close(g.ended)
	r := runner{Gate: g, listener: l, scans: make(chan *scan), retry: backoff.Exponential(retryMin, retryMax)}
	r.v = verifier{o: &g.o, bucket: g.bucket, own: presence{Role: roleCandidate, URL: g.o.URL, keyring: keyringOf(g.o.Storage)}}
	r.v.unreadable = map[string]*unreadable{}
	var scanning sync.WaitGroup
	defer scanning.Wait()
	scanning.Go(func() { g.runScans(ctx, r.scans) })
	for ctx.Err() == nil {
		wait := time.Until(r.due())
		if g.checkWanted.Swap(false) || wait <= 0 {
			r.check(ctx)
			continue
		}
		r.logChange()
		select {
		case <-ctx.Done():
		case <-g.wake:
		case <-time.After(min(wait, factsInterval)):
		}
	}
	r.release(context.WithoutCancel(ctx))
}

// due returns the time of the next check.
func (r *runner) due() time.Time {
	v, s, wasMember := &r.v, r.status.Load(), r.v.facts.Member
	used := v.loadFacts()
	v.news = r.news.Swap(false) || r.uploaded.Load() != nil || v.news
	switch {
	case v.facts.identity() != s.identity || used && (v.facts.Claim != r.lastClaim || v.facts.Member && !wasMember):
		return time.Now()
	case !used:
		return time.Now().Add(factsInterval)
	case s.err != nil || s.failure != nil:
		return r.retryAt
	case !v.facts.Member:
		return s.checked.Add(heartbeatInterval)
	case !s.owner && v.promotion().Before(v.nextWrite()):
		return v.promotion()
	}
	return v.nextWrite()
}

// takeUpload puts the latest upload into the presence. The catalog is synced first, because a power failure must not look
// like a rollback.
func (r *runner) takeUpload() {
	seg := r.uploaded.Swap(nil)
	if seg == nil {
		return
	}
	r.v.own.Newest, r.v.news = max(r.v.own.Newest, seg.EventTimestamp), true
	if r.o.Cluster.SyncCatalog(seg.Partition) {
		r.v.own.Upload = uploadOf(seg)
	}
}

// check verifies the tier, carries out a claim, and publishes the result.
func (r *runner) check(parent context.Context) {
	v := &r.v
	if !time.Now().Before(v.nextWrite()) {
		r.takeUpload()
	}
	began := time.Now()
	r.checking.Store(&began)
	defer r.checking.Store(nil)
	defer time.AfterFunc(checkSlow, r.listener.StoreFailed).Stop()
	ctx, cancel := context.WithTimeout(parent, checkTimeout)
	defer cancel()
	if r.displaced.Swap(false) {
		v.joined = false
	}
	if errors.Is(r.status.Load().err, errUnused) && v.loadFacts() {
		r.publish(frozen(unverified, "this broker has not verified %s yet", r.o.URL), began)
	}
	err := v.verify(ctx)
	if (err == nil || causeOf(err) == deletesOnly) && r.tracesWanted.Swap(false) {
		err = cmp.Or(v.checkTraces(ctx), err)
	}
	if reported := r.status.Load().err; causeOf(err) == lagging && causeOf(reported) == diverged {
		err = reported // a missing confirmation does not end a known rollback
	}
	r.lastClaim = v.facts.Claim
	if token := claimToken(v.self, r.freezes); r.claimable != unverified && causeOf(err) == r.claimable && r.isClaimed(token) {
		r.o.Logger.Warn("claiming the tier for this cluster, as an operator requests", "store", r.o.URL, "overrides", err)
		err = v.claim(parent, r.claimable, token)
		if err == nil {
			r.claimable = unverified
			err = v.verify(ctx)
		} else if parent.Err() == nil {
			r.o.Logger.Error("cannot claim the tier; the claim is retried", "store", r.o.URL, "err", err)
		}
	}
	if parent.Err() == nil {
		r.publish(err, began)
	}
	if err == nil {
		r.startScan()
	}
}

// publish stores the result of a check, and schedules the retry.
func (r *runner) publish(err error, began time.Time) {
	v, old := &r.v, r.status.Load()
	s := &status{
		err: err, since: old.since, checked: began, traced: v.traced, owner: v.own.Role == roleOwner,
		joins: v.joins, identity: v.facts.identity(), self: v.self, stored: v.stored, replaced: make(chan struct{}),
	}
	if err != nil && !errors.Is(err, ErrFrozen) {
		s.failure, s.err, s.owner = err, old.err, old.owner
		s.failingSince = cmp.Or(old.failingSince, began)
		stillVerified := old.err == nil && v.joined && v.joins == old.joins
		if causeOf(old.err) == unverified && !stillVerified {
			s.err = frozen(unverified, "this broker cannot verify %s: %v; check the store, the network and the credentials", r.o.URL, err)
		}
		r.listener.StoreFailed()
	}
	ownsTier := s.err == nil && s.owner
	s.rival = MayHaveRival(s.err) || old.rival && !ownsTier
	if s.rival != old.rival {
		r.o.Cluster.RememberRival(s.rival)
	}
	c := causeOf(s.err)
	if c != causeOf(old.err) || old.err == nil || errors.Is(old.err, errUnused) {
		s.since = time.Now()
	}
	if err == nil || c != causeOf(old.err) {
		r.retry.Reset()
	}
	r.retryAt = time.Now().Add(r.retry.Next())
	if s.err == nil {
		r.claimable = unverified
	} else if c.claimIf() != "" {
		if c != r.claimable {
			r.claimable, r.freezes = c, r.freezes+1
		}
		s.token = claimToken(v.self, r.freezes)
	}
	r.status.Store(s)
	close(old.replaced)
	changed := old.err != nil || s.owner != old.owner || s.joins != old.joins
	deletionsBegin := c == deletesOnly && c != causeOf(old.err)
	if s.err == nil && changed || deletionsBegin {
		r.listener.GateOpened()
	}
}

func (r *runner) logChange() {
	s := r.status.Load()
	switch {
	case r.logged && s.err == nil:
		r.logged = false
		r.o.Logger.Info("tiered storage is no longer frozen", "store", r.o.URL)
	case !r.logged && s.err != nil && s.problems() != nil:
		r.logged = true
		r.o.Logger.Error("uploads, deletions and backups have stopped; segments stay on the local disk", "store", r.o.URL, "err", s.problems()[0].String())
	}
}

// release records the shutdown, unless the store is failing or is no longer the place that has the presence.
func (r *runner) release(ctx context.Context) {
	if r.v.stored == 0 || r.status.Load().failure != nil {
		return
	}
	r.takeUpload()
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	p, err := r.bucket.presence(ctx, r.v.self)
	if err == nil && p.Sequence >= r.v.stored {
		err = r.v.release(ctx)
	}
	if ignoreMissing(err) != nil {
		r.o.Logger.Info("cannot record the shutdown in the tier; it will count as a crash there", "store", r.o.URL, "err", err)
	}
}
