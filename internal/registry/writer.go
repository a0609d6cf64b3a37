package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/registry/model"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	writeTimeout   = 10 * time.Second
	upkeepInterval = 5 * time.Second

	// compressFrom is the size from which a batch is compressed, so that it stays below max.message.bytes.
	compressFrom = 512 << 10
)

// errMoved means that nothing was written, because this broker is not the leader.
var errMoved = errors.New("the leader has changed")

// A decision adds the records of a request to a change. loss is why the state may lack schemas, or "". It may be called more than
// once.
type decision func(r *model.Registry, change *store.Change, loss string) error

// write executes a decision on the leader, and returns when its records are committed and the metadata log has its progress.
func (s *Service) write(ctx context.Context, decide decision) error {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return model.Errorf(model.TimedOut, "The request has waited too long for other writes, and was not executed.")
	}
	delay := backoff.Exponential(retryMin, retryMax)
	for {
		err := s.writeOnce(ctx, decide)
		if !errors.Is(err, host.ErrNotAppended) || delay.Wait(ctx) != nil {
			return err
		}
	}
}

func (s *Service) writeOnce(ctx context.Context, decide decision) error {
	v, t, err := s.catchUp(ctx)
	if err != nil {
		return unavailable(err)
	}
	if t.Leader != s.node.ID && !t.ID.IsZero() {
		return errMoved
	}
	if err := s.skipIDsAfterRollback(ctx, t, v.state); err != nil {
		return err
	}
	if err := s.skipIDsAfterFailover(ctx, t, v); err != nil {
		return err
	}
	change := v.state.Begin()
	if err := decide(&model.Registry{State: v.state, Progress: t.Progress}, change, v.lossAt(t)); err != nil {
		return err
	}
	if change.IsEmpty() {
		return s.storeProgress(ctx, t, v.state)
	}
	if err := s.checkWritable(ctx, t, v.state); err != nil {
		return err
	}
	if change.At == 0 && !change.HasOnlyCheckpoint() { // Append cannot check this offset
		if err := s.commit(ctx, t, v.state.Begin()); err != nil {
			return err
		}
		return host.ErrNotAppended
	}
	return s.commit(ctx, t, change)
}

// skipIDsAfterRollback is like skipIDsAfterFailover for a cluster that was restored or recovered, if nothing shows that the topic
// lacks a schema. It waits for all replicas, because an absent one may have later schemas.
func (s *Service) skipIDsAfterRollback(ctx context.Context, t host.Topic, state *store.State) error {
	c, _ := state.Checkpoint()
	older := isRecoveredSince(state, t) || c.IsFromOlderState(t.Progress)
	if !older || !t.FullyReplicated || t.Mirror != "" || state.KnownLoss(t.Progress) != "" || s.node.MayHaveGoneBack() {
		return nil
	}
	w := t.Progress.Merge(state.Progress())
	next := unusedID(max(w.HighestID, w.HighestOtherID), s.node.Now())
	if next == 0 {
		return nil
	}
	change := state.Begin()
	change.AcceptLoss(t.Progress, next-1, c.ImportsOnly)
	change.SetSkippedAt(s.node.Now())
	return s.skipIDs(ctx, t, state, change, next-1, "the cluster was restored or recovered, and cannot show the highest one")
}

// skipIDs commits a change that skips the IDs up to floor. It then returns host.ErrNotAppended, so that the caller starts again.
func (s *Service) skipIDs(ctx context.Context, t host.Topic, state *store.State, change *store.Change, floor int32, reason string) error {
	if err := s.checkWritable(ctx, t, state); err != nil {
		return err
	}
	if err := s.commit(ctx, t, change); err != nil {
		return err
	}
	s.node.Logger.Warn("the schema registry skips IDs, because "+reason, "highest_skipped_id", floor)
	return host.ErrNotAppended
}

// checkWritable returns why the leader must not append.
func (s *Service) checkWritable(ctx context.Context, t host.Topic, state *store.State) error {
	switch {
	case t.Mirror != "":
		return model.Errorf(model.NotPermitted, "%v", mirrorProblem(t))
	case t.Unsuitable != nil:
		return t.Unsuitable.Err()
	case t.ID.IsZero():
		return errors.Join(host.ErrNotAppended, s.node.CreateTopic(ctx))
	case !t.Owned: // shows that the controller can store it
		if err := s.storeProgress(ctx, t, state); err != nil {
			return err
		}
	}
	group, members, err := s.node.OtherRegistries(ctx)
	_, wroteLast := state.Checkpoint()
	switch {
	case err != nil && !wroteLast: // Confluent's registry writes a record when it starts
		return fmt.Errorf("%w; cannot tell whether another registry is running, because the group %s is unavailable: %w", host.ErrNotAppended, group, err)
	case members > 0:
		p := problem.RegistryReadOnly.New(fmt.Sprintf("the schema registry serves only reads, because another one writes to %s: the group %s has members", topic.Schemas, group),
			"stop the other registry to complete the takeover")
		s.others.Store(&p)
		return model.Errorf(model.NotPermitted, "%v", p)
	}
	s.others.Store(nil)
	return nil
}

func (s *Service) commit(ctx context.Context, t host.Topic, change *store.Change) error {
	change.SetRecoveries(t.Recoveries)
	records, size := change.Records(), 0
	var o record.BuilderOptions
	for _, r := range records {
		size += len(r.Key) + len(r.Value)
	}
	if size >= compressFrom {
		o.Codec = record.Gzip
	}
	b, now := record.NewBuilder(o), s.node.Now().UnixMilli()
	for i, r := range records {
		if err := b.Append(record.Record{Offset: int64(i), Timestamp: now, Key: r.Key, Value: r.Value}); err != nil {
			return err
		}
	}
	switch err := s.node.Append(ctx, t, change.At, b.Build()); {
	case errors.Is(err, record.ErrTooLarge):
		return model.Errorf(model.TooLarge, "The change does not fit into one batch of %s: %v", topic.Schemas, err)
	case errors.Is(err, host.ErrNotAppended):
		return err
	case err != nil:
		return unknownOutcome{err}
	}
	v, t, err := s.catchUp(ctx)
	if err == nil {
		err = s.storeProgress(ctx, t, v.state)
	}
	if err != nil {
		return unknownOutcome{err}
	}
	return nil
}

// An unknownOutcome is the error of a write that may have taken effect.
type unknownOutcome struct{ error }

func (e unknownOutcome) Error() string {
	return fmt.Sprintf("The change may or may not have been stored; repeat the request: %v", e.error)
}

// storeProgress stores the progress of the state in the metadata log, unless it is there.
func (s *Service) storeProgress(ctx context.Context, t host.Topic, state *store.State) error {
	w := t.Progress.Merge(progressOf(t, state))
	if t.Owned && w == t.Progress {
		return nil
	}
	if _, err := s.node.StoreProgress(ctx, w); err != nil {
		return fmt.Errorf("the active controller has not recorded the highest schema ID: %w", err)
	}
	return nil
}

// storeRollback records that the last schemas may be missing. Every broker does that,
// because the topic may have no leader. Nothing is appended, because a record in a new leader epoch would make a stale log win
// an election against an intact one.
func (s *Service) storeRollback(t host.Topic, state *store.State) error {
	w := t.Progress.Merge(progressOf(t, state))
	w.RolledBackAt = w.Sequence + 1
	if w == t.Progress {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, upkeepInterval)
	defer cancel()
	_, err := s.node.StoreProgress(ctx, w)
	return err
}

// keepUp records what no request does: that the cluster has gone back, and on the leader its first checkpoint and the IDs that
// another registry has given out or retired.
func (s *Service) keepUp() {
	for s.ctx.Err() == nil {
		t, _ := s.node.Topic()
		v := s.view.Load()
		var err error
		switch inUse := t.Enabled && !t.ID.IsZero(); {
		case inUse && s.node.WentBack():
			err = s.storeRollback(t, v.state)
		case !v.loaded:
			pause(s.ctx, v.next, upkeepInterval)
			continue
		case inUse && t.Leader == s.node.ID:
			err = s.upkeep()
		default:
			s.others.Store(nil)
		}
		s.unwritten.Store(s.unwritten.Load().followedBy(err))
		periodic.Wait(s.ctx, upkeepInterval)
	}
}

func (s *Service) upkeep() error {
	ctx, cancel := context.WithTimeout(s.ctx, upkeepInterval)
	defer cancel()
	err := s.write(ctx, func(r *model.Registry, change *store.Change, loss string) error {
		t, _ := s.node.Topic()
		if loss == "" && !s.node.MayHaveGoneBack() {
			change.Maintain()
		}
		if err := s.storeProgress(ctx, t, r.State); err != nil || loss != "" {
			return err
		}
		return s.checkWritable(ctx, t, r.State)
	})
	if errors.Is(err, errMoved) || model.CodeOf(err) == model.NotPermitted {
		return nil
	}
	return err
}

func unavailable(err error) error {
	if _, unsuitable := errors.AsType[*problem.Failure](err); unsuitable {
		return model.Errorf(model.StoreFailed, "%v", err)
	}
	return model.Errorf(model.NoLeader, "This broker cannot confirm that it has the latest schemas; try again, or try another broker: %v", err)
}

func lossError(loss string) error { return model.Errorf(model.StoreFailed, "%v", lossProblem(loss)) }
