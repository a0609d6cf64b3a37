package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
)

// Options configure a Syncer.
type Options struct {
	Name       string // of the mirror
	NodeID     int32  // of this broker
	Source     *source.Cluster
	Image      func() *metadata.Image
	Authorizer *acl.Authorizer // of this broker; nil if it has none

	// Change sends a change to the active controller, and waits until this broker's metadata has it.
	Change func(context.Context, mirrorstate.Change) (mirrorstate.Result, error)
	Logger *slog.Logger // nil disables logging
}

// A Status is the result of a round.
type Status struct {
	Problems     []string  // why the copy may be stale
	Notices      []string  // what is not copied
	Unenforced   string    // the notice that this cluster has no authorizer, if any
	FailingSince time.Time // since when all rounds have had Problems
}

// A Syncer copies the ACLs and quotas of one mirror. Its methods may be called concurrently.
type Syncer struct {
	o      Options
	turn   chan struct{} // holds a token during a round
	status atomic.Pointer[Status]

	uncopied atomic.Pointer[uncopied]

	// rounds counts the listings of ACLs that have begun. applied is the last one that has been copied, and turn guards it.
	rounds  atomic.Int64
	applied int64

	readers atomic.Pointer[Readers]
	source  sourceState
}

// New returns a Syncer. It does nothing until Sync is called.
func New(o Options) *Syncer {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Syncer{o: o, turn: make(chan struct{}, 1)}
	s.status.Store(new(Status))
	s.uncopied.Store(new(uncopied))
	return s
}

// Status returns the result of the last round. The caller must not modify its lists.
func (s *Syncer) Status() Status { return *s.status.Load() }

// Sync runs one round, after the current one has ended. It does nothing while the mirror is paused, or after its promotion.
func (s *Syncer) Sync(ctx context.Context) Status {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return Status{Problems: []string{"the previous copy of ACLs and quotas has not ended: " + ctx.Err().Error()}}
	}
	r := round{Options: s.o, mirror: mirrorstate.MirrorOf(s.o.Image(), s.o.Name)}
	if m := r.mirror; m != nil && !m.Paused && !m.Closed {
		if m.ACLs {
			r.report("ACLs", s.copyACLs(ctx, &r))
		}
		if m.Quotas {
			r.report("quotas", r.copyQuotas(ctx))
		}
	}
	before := s.status.Load()
	if len(r.Problems) > 0 {
		r.FailingSince = cmp.Or(before.FailingSince, time.Now())
	}
	s.status.Store(&r.Status)
	for _, notice := range r.Notices {
		if !slices.Contains(before.Notices, notice) {
			s.o.Logger.Info("the mirror does not copy all ACLs and quotas", "reason", notice)
		}
	}
	if len(r.Problems) > 0 && len(before.Problems) == 0 && ctx.Err() == nil {
		s.o.Logger.Warn("failed to copy ACLs or quotas; retrying", "err", r.Problems[0])
	}
	return r.Status
}

// SyncACLs returns nil once ACLs that were read after the call began are applied, or if there are none to copy. Any broker may
// call it. Concurrent calls share a round, and do not change the Status.
func (s *Syncer) SyncACLs(ctx context.Context) error {
	r, begun := round{Options: s.o, mirror: mirrorstate.MirrorOf(s.o.Image(), s.o.Name)}, s.rounds.Load()
	switch m := r.mirror; {
	case m == nil:
		return errNoMirror
	case !m.ACLs || m.Paused || m.Closed:
		return nil
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return fmt.Errorf("the previous copy of ACLs has not ended: %w", ctx.Err())
	}
	if s.applied > begun {
		return nil
	}
	if err := s.copyACLs(ctx, &r); !hasNothingToCopy(err) {
		return err
	}
	return nil
}

// copyACLs needs the turn.
func (s *Syncer) copyACLs(ctx context.Context, r *round) error {
	n := s.rounds.Add(1)
	err := r.copyACLs(ctx)
	if err == nil {
		s.applied = n
	}
	return err
}

// hasNothingToCopy reports whether an error describes one of the clusters, and not a failure.
func hasNothingToCopy(err error) bool {
	return errors.Is(err, source.ErrNoAuthorizer) || errors.Is(err, source.ErrCannotList) || errors.Is(err, errNoLocalAuthorizer) || errors.Is(err, errRescue)
}

// A round is one call of Sync, or a dry run.
type round struct {
	Options
	Status
	mirror *mirrorstate.Mirror
}

// checkListing returns an error if a listing is that of another cluster, or may be empty only because the source does not know. It
// must follow the listing, in case the source has just been replaced.
func (r *round) checkListing(ctx context.Context, entries int) error {
	md, err := r.Source.Metadata(ctx, []string{})
	if err == nil && r.mirror != nil && md.ClusterID != r.mirror.SourceClusterID {
		return fmt.Errorf("the source's address leads to another cluster, %.100q", md.ClusterID)
	}
	if entries == 0 && md.IsRescue() {
		return errRescue
	}
	return err
}

var errNoMirror = errors.New("this broker's metadata lacks the mirror")

var errRescue = errors.New("the source is a read-only broker that has none, perhaps because it lacks the metadata log")

var errNoLocalAuthorizer = errors.New("this cluster has no authorizer, so it allows everything; set authorizer.class.name")

// report adds the outcome of copying ACLs or quotas to the status.
func (r *round) report(what string, err error) {
	switch {
	case err == nil:
	case hasNothingToCopy(err):
		r.notice("%s are not copied, because %v", what, err)
		if err == errNoLocalAuthorizer {
			r.Unenforced = r.Notices[len(r.Notices)-1]
		}
	default:
		r.Problems = append(r.Problems, fmt.Sprintf("cannot copy %s: %v", what, err))
	}
}

func (r *round) notice(format string, args ...any) {
	r.Notices = append(r.Notices, fmt.Sprintf(format, args...))
}

// changesMax is the number of ACLs or quota entities in one change. It keeps a batch below the controller's limit.
const changesMax = 1000

// change sends one change, and returns the reasons for its rejected quotas.
func (r *round) change(ctx context.Context, a mirrorstate.Access) (rejected map[int]string, _ error) {
	result, err := r.Change(ctx, mirrorstate.Change{Mirror: r.Name, Created: r.mirror.Created, Access: &a})
	if err == nil && result.Error != "" {
		err = errors.New(result.Error)
	}
	return result.Rejected, err
}
