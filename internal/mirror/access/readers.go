package access

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// Readers compares who may read a topic at the source and on this cluster, at one moment. It is safe for concurrent use.
// A nil Readers finds no difference.
type Readers struct {
	source, local acl.Policy
	listed        []acl.Binding // the source's ACLs, sorted
	results       sync.Map      // an *acl.Widening for each topic name, which may be nil
}

// Widening returns nil unless the copy of a topic has more readers than the topic.
func (c *Readers) Widening(topic string) *acl.Widening {
	if c == nil {
		return nil
	}
	result, ok := c.results.Load(topic)
	if !ok {
		result = acl.Widens(c.source.Of(topic), c.local.Of(topic))
		c.results.Store(topic, result)
	}
	return result.(*acl.Widening)
}

// SourceIsOpen reports whether the source counts as one without an authorizer.
func (c *Readers) SourceIsOpen() bool { return c != nil && !c.source.Enforced }

// SourceIsUnknown reports whether the source does not show its ACLs. No later ACL can then make the result stricter.
func (c *Readers) SourceIsUnknown() bool { return c != nil && c.source.Unknown != "" }

// sourceState is what CompareReaders remembers about the source. The Syncer's turn guards it.
type sourceState struct {
	compared int64     // the last round that has succeeded
	ended    time.Time // when it did

	denied      error     // of the last listing
	deniedUntil time.Time // until when it is not repeated

	settings      acl.Settings
	settingsUntil time.Time
}

const (
	// settingsInterval is how often the source's settings are read. They change only with a restart.
	settingsInterval = 5 * time.Second
	// deniedInterval is how long a request that the source has denied is not repeated, because it logs each denial.
	deniedInterval = time.Minute
)

// Readers returns the result of the last CompareReaders that has succeeded, or nil.
func (s *Syncer) Readers() *Readers { return s.readers.Load() }

// CompareReaders compares with ACLs that were read after the call began. It first copies them if the mirror does that. Any
// broker may call it, and concurrent calls share a round. The round begins at least spacing after the previous one. The
// result is the same pointer for as long as neither cluster changes.
func (s *Syncer) CompareReaders(ctx context.Context, spacing time.Duration) (*Readers, error) {
	begun := s.rounds.Load()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("the previous request for ACLs has not ended: %w", ctx.Err())
	}
	if s.source.compared > begun {
		return s.Readers(), nil
	}
	if wait := spacing - time.Since(s.source.ended); wait > 0 {
		if err := backoff.Sleep(ctx, wait); err != nil {
			return nil, err
		}
	}
	img, n := s.o.Image(), s.rounds.Add(1)
	r := round{Options: s.o, mirror: mirrorstate.MirrorOf(img, s.o.Name)}
	if r.mirror == nil {
		return nil, errNoMirror
	}
	listed, errList := s.listUnlessDenied(ctx, &r)
	copies := r.mirror.ACLs && !r.mirror.Paused && !r.mirror.Closed && r.Authorizer != nil
	if errList == nil && copies && r.applyACLs(ctx, img, listed) == nil { // Sync reports a failure, and the comparison shows its effect
		s.applied = n
	}
	next, err := s.readersFor(ctx, listed, errList)
	if err != nil {
		return nil, err
	}
	s.source.compared, s.source.ended = n, time.Now()
	s.readers.Store(next)
	return next, nil
}

func (s *Syncer) listUnlessDenied(ctx context.Context, r *round) ([]acl.Binding, error) {
	if time.Now().Before(s.source.deniedUntil) {
		return nil, s.source.denied
	}
	listed, err := r.listACLs(ctx)
	if errors.Is(err, source.ErrDenied) {
		s.source.denied, s.source.deniedUntil = err, time.Now().Add(deniedInterval)
	}
	return listed, err
}

// readersFor returns the Readers for the result of a listing.
func (s *Syncer) readersFor(ctx context.Context, listed []acl.Binding, errList error) (_ *Readers, err error) {
	before, next := s.Readers(), &Readers{local: s.o.Authorizer.Policy(), listed: listed}
	next.local.Logins = accessstate.Of(s.o.Image().Broker(s.o.NodeID)).Logins()
	isRescue := errors.Is(errList, errRescue) && before != nil
	hasLogin := s.o.Source.HasCredentials()
	switch {
	case isRescue: // the lost cluster's ACLs still say who may read its records
		next.source, next.listed = before.source, before.listed
	case errList != nil:
		next.source, err = policyWithout(errList, hasLogin)
	case before != nil && before.source.ACLs != nil && slices.Equal(before.listed, listed):
		next.source.ACLs = before.source.ACLs
	default:
		next.source.ACLs = acl.IndexOf(listed)
	}
	switch {
	case errList == nil:
		next.source.Settings, err = s.sourceSettings(ctx, true)
		// No ACL tells the clients apart yet, and any client without a login can read what the mirror can. The source is
		// not open for good, because its first topic ACL needs no restart.
		if !hasLogin && !slices.ContainsFunc(listed, isOnTopics) {
			next.source.AllowEveryone = true
		}
	case err == nil && !isRescue:
		var settings acl.Settings
		settings, err = s.sourceSettings(ctx, false)
		next.source.Logins = settings.Logins
	}
	if before != nil && isSamePolicy(before.source, next.source) && isSamePolicy(before.local, next.local) {
		return before, err
	}
	return next, err
}

func isOnTopics(b acl.Binding) bool { return b.Type == acl.Topic }

func isSamePolicy(a, b acl.Policy) bool {
	return a.ACLs == b.ACLs && a.Unknown == b.Unknown && reflect.DeepEqual(a.Settings, b.Settings)
}

func (s *Syncer) sourceSettings(ctx context.Context, hasAuthorizer bool) (acl.Settings, error) {
	if time.Now().Before(s.source.settingsUntil) && s.source.settings.Enforced == hasAuthorizer {
		return s.source.settings, nil
	}
	settings, withheld, err := s.o.Source.AccessSettings(ctx, hasAuthorizer)
	if err != nil {
		return settings, err
	}
	s.source.settings, s.source.settingsUntil = settings, time.Now().Add(settingsInterval)
	if withheld {
		s.source.settingsUntil = time.Now().Add(deniedInterval)
	}
	return settings, nil
}

// policyWithout returns the policy of a source that has listed no ACLs, or the error if another attempt may succeed.
func policyWithout(errList error, hasLogin bool) (acl.Policy, error) {
	switch {
	case errors.Is(errList, source.ErrNoAuthorizer):
		return acl.Policy{}, nil
	case errors.Is(errList, source.ErrCannotList) && !hasLogin: // it has no API for ACLs, and serves clients without a login
		return acl.Policy{}, nil
	case errors.Is(errList, source.ErrDenied), hasNothingToCopy(errList):
		return acl.UnknownPolicy(fmt.Sprintf("its ACLs cannot be listed (%v)", errList)), nil
	}
	return acl.Policy{}, errList
}

// PlanReaders is the dry run of CompareReaders for a mirror that need not be stored. It compares with the ACLs that this
// cluster will have once the mirror has copied the source's.
func PlanReaders(ctx context.Context, o Options, m *mirrorstate.Mirror) (*Readers, error) {
	s, r := New(o), round{Options: o, mirror: m}
	listed, errList := r.listACLs(ctx)
	planned, err := s.readersFor(ctx, listed, errList)
	if err != nil || errList != nil || !m.ACLs || o.Authorizer == nil {
		return planned, err
	}
	wanted, err := r.copyable(listed)
	if err != nil {
		return planned, nil // no ACL will be copied, and Check reports why
	}
	img := o.Image()
	kept, err := r.keptACLs(ctx, img, wanted)
	if err != nil {
		return nil, err
	}
	local := localACLs(img)
	for _, c := range aclChanges(img, m, slices.Concat(wanted, kept)) {
		local[c.Binding] = !c.Remove
	}
	var list []acl.Binding
	for b, stays := range local {
		if stays {
			list = append(list, b)
		}
	}
	planned.local.ACLs = acl.IndexOf(list)
	return planned, nil
}
