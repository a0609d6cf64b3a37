package owner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
)

// A Cluster is what a Gate needs of its broker.
type Cluster interface {
	Facts() Facts
	// CatchUp waits until the broker has applied all that the active controller has committed.
	CatchUp(context.Context) error
	// SyncCatalog syncs this broker's replica of the catalog's records about a partition. It returns false if the broker
	// has no in-sync replica of them.
	SyncCatalog(remote.Partition) bool
	// RememberTier stores on the broker's disk that the cluster has a tier, and RemembersTier reports that.
	RememberTier(Identity)
	RemembersTier(Identity) bool
	// RememberRival stores on the broker's disk whether another history has used the tier, and RemembersRival reports that.
	RememberRival(bool)
	RemembersRival() bool
}

// Options configure a Gate. All fields must be set.
type Options struct {
	NodeID  int32
	Cluster Cluster
	Catalog *catalog.Catalog
	Storage *remote.Storage // on the store without the Gate
	URL     string
	Folder  bool // the store can be unmounted between two requests
	Logger  *slog.Logger
}

// An Access is a kind of change that a Gate permits.
type Access int

const (
	// Upload adds a segment, or relies on one that the broker has read.
	Upload Access = iota
	// Destroy deletes segments, or replaces a backup.
	Destroy
	// Expire raises a log start offset past remote segments. It is permitted with Destroy, and also if only a lasting outage
	// of the store prevents the verification, because the disks would otherwise fill.
	Expire
)

// A status is the immutable result of a check.
//
// Invariant: once rival is set, only a status of an owner without a freeze clears it. An outage of the store therefore
// cannot let retention resume while another history may use the tier.
type status struct {
	err   error     // a *freeze, or nil
	since time.Time // of its cause
	token string    // that overrides it, or ""

	failure         error     // of the store, which has kept this check from updating the other fields
	failingSince    time.Time // when the first of the consecutive failed checks began
	checked, traced time.Time // when this check began, and the last one that read the backups

	owner    bool
	rival    bool // another history has used the tier, and this broker has not been an owner since
	joins    int
	identity Identity
	self     session
	stored   int64

	replaced chan struct{} // closed when there is a newer status
}

var errCandidate = frozen(unverified, "after a crash, deletions and backups wait %v for signs that the previous process is still running", Silence)

func (s *status) permits(a Access) error {
	if a == Expire {
		onlyOutage := s.failure != nil && !s.rival && causeOf(s.err) == unverified
		if onlyOutage && time.Since(s.failingSince) >= unverifiedDelay {
			return nil
		}
		a = Destroy
	}
	if s.err == nil && a == Destroy && !s.owner {
		return errCandidate
	}
	if a == Destroy && causeOf(s.err) == deletesOnly {
		return nil
	}
	return s.err
}

// A Gate decides whether a broker may change its tier. It permits nothing until Run has verified the tier. Its methods may
// be called concurrently.
type Gate struct {
	o      Options
	bucket bucket
	// status is never nil, and only Run's goroutine replaces it. It closes replaced of the old status afterwards, so a
	// waiter that wakes up loads a newer one.
	status atomic.Pointer[status]
	wake   chan struct{}
	ended  chan struct{}

	checkWanted, tracesWanted, news atomic.Bool
	displaced                       atomic.Bool            // CheckPlace has found another place
	claim                           atomic.Pointer[string] // the last argument of Claim
	uploaded                        atomic.Pointer[remote.Segment]
	checking                        atomic.Pointer[time.Time] // since when, or nil
}

// NewGate returns a Gate. It sends no request.
func NewGate(o Options) *Gate {
	g := &Gate{o: o, bucket: bucketOf(o.Storage), wake: make(chan struct{}, 1), ended: make(chan struct{})}
	g.status.Store(&status{err: errUnused, rival: o.Cluster.RemembersRival(), replaced: make(chan struct{})})
	return g
}

// Permits returns the result of the last check. It never blocks, and an outage of the store revokes nothing.
func (g *Gate) Permits(a Access) error { return g.status.Load().permits(a) }

// Place returns a number that changes whenever the broker may have come to another place. What the broker has read from
// the store under another number no longer counts.
func (g *Gate) Place() int { return g.status.Load().joins }

// Hurry requests a check without waiting for it.
func (g *Gate) Hurry() {
	g.checkWanted.Store(true)
	g.signal()
}

func (g *Gate) signal() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}

// MetadataChanged tells the Gate of a change of topics or configs, whose loss a later rollback should reveal.
func (g *Gate) MetadataChanged() {
	g.news.Store(true)
	g.signal()
}

// Uploaded tells the Gate of a finished upload. Its EventTimestamp must not be earlier than that in the catalog.
func (g *Gate) Uploaded(seg remote.Segment) { g.uploaded.Store(&seg) }

// await returns the result of a check that began no earlier than a time.
func (g *Gate) await(ctx context.Context, since time.Time) (*status, error) {
	for s := g.status.Load(); ; {
		g.Hurry()
		select {
		case <-s.replaced:
		case <-g.ended:
			return nil, remote.ErrClosed
		case <-ctx.Done():
			return nil, fmt.Errorf("verify the owner of %s: %w", g.o.URL, ctx.Err())
		}
		s = g.status.Load()
		if !s.checked.Before(since) {
			return s, s.failure
		}
	}
}

// Check is Permits on the basis of a recent listing. While the tier is in steady use, the listing is renewed in the
// background, so that Check does not wait.
func (g *Gate) Check(ctx context.Context, a Access) (err error) {
	s := g.status.Load()
	age := time.Since(s.checked)
	switch {
	case s.permits(a) != nil:
	case s.failure != nil || age >= listingAgeMax:
		s, err = g.await(ctx, time.Now().Add(-listingAgeMax))
	case age >= listingAgeMax/2 && g.checking.Load() == nil:
		g.Hurry()
	}
	if err == nil {
		err = s.permits(a)
	}
	if err != nil || !g.o.Folder {
		return err
	}
	if s.err != nil { // there is no presence to read, so a new check must verify the place
		s, err = g.await(ctx, time.Now())
		if err != nil {
			return err
		}
		return s.permits(a)
	}
	return g.CheckPlace(ctx)
}

// Await is Permits, but first waits for the end of the states that are part of a normal startup, or until ctx is done.
func (g *Gate) Await(ctx context.Context, a Access) error {
	for {
		s := g.status.Load()
		err := s.permits(a)
		if err == nil || s.failure != nil || s.problems() != nil {
			return err
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			return err
		}
	}
}

// CheckDeletion is Check for the deletion of a segment. It also notices a takeover by a release that writes no fence.
func (g *Gate) CheckDeletion(ctx context.Context) error {
	for since := time.Now().Add(-tracesAgeMax); g.Permits(Destroy) == nil && g.status.Load().traced.Before(since); {
		g.tracesWanted.Store(true)
		_, err := g.await(ctx, since)
		if err != nil {
			return err
		}
	}
	return g.Check(ctx, Destroy)
}

// CheckPlace returns nil if the store is the cluster's tier at this moment. It sends two small requests.
func (g *Gate) CheckPlace(ctx context.Context) error {
	s := g.status.Load()
	if s.err != nil {
		return s.err
	}
	p, err := g.bucket.presence(ctx, s.self)
	if err == nil {
		_, err = g.bucket.get(ctx, g.bucket.key(s.identity.name()), presenceSizeMax)
		if ignoreMissing(err) != nil && g.bucket.lists(ctx, g.bucket.key(s.identity.name())) {
			err = nil // the object is never rewritten, so a lifecycle rule may have archived it
		}
	}
	if errors.Is(err, objectstore.ErrNotFound) || err == nil && p.Sequence < s.stored {
		g.displaced.Store(true)
		g.Hurry()
		return frozen(wrongPlace, "%s no longer has this broker's record in %s; %s", g.o.URL, Directory, placeRemedy)
	}
	return err
}

// How long a freeze that is part of every startup must last to be a problem.
const (
	aloneDelay      = 3 * time.Second
	unverifiedDelay = 30 * time.Second
)

// problems describes the freeze and its remedies, or returns nil.
func (s *status) problems() []problem.Problem {
	delay := map[cause]time.Duration{alone: aloneDelay, unverified: unverifiedDelay, unwritable: unverifiedDelay, deletesOnly: unverifiedDelay}[causeOf(s.err)]
	if s.err == nil || errors.Is(s.err, errUnused) || time.Since(s.since) < delay {
		return nil
	}
	remedy, override := "see docs/rescue.md", problem.Override{Token: s.token}
	if s.token != "" {
		condition, command := causeOf(s.err).claimIf(), "run"
		// gregor holds accept --all must not let a copy delete the remote records of its original.
		if f, _ := errors.AsType[*freeze](s.err); f == nil || !f.isCopy {
			command = "run gregor holds accept, or"
			override.Cost = "this cluster claims the tier, and its retention deletes objects that another cluster may need; that is right only if " + condition
		}
		remedy = fmt.Sprintf("only if %s, %s: gregor configs set cluster %s=%s (%s)", condition, command, ClaimKey, s.token, remedy)
	}
	p := problem.TierFrozen.New(human.Printable(strings.ReplaceAll(s.err.Error(), "\n", "; ")), human.Printable(remedy))
	p.Override = override
	return []problem.Problem{p}
}

// Problems says why the tier is frozen. It never blocks.
func (g *Gate) Problems() []problem.Problem { return g.status.Load().problems() }
