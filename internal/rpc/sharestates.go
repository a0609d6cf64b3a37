package rpc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Retries of share state requests back off exponentially between these limits. A metadata change ends the backoff.
const (
	shareBackoffMin = 2 * time.Millisecond
	shareBackoffMax = 500 * time.Millisecond
)

// A ShareCoordinator runs requests for the shards that this broker leads. sharestate.Coordinator implements it.
type ShareCoordinator interface {
	Do(ctx context.Context, r sharestate.Request) (sharestate.State, error)
}

// ShareStatesOptions configure a ShareStates. All fields are required.
type ShareStatesOptions struct {
	NodeID   int32
	Local    ShareCoordinator
	Remote   BrokerClient
	Metadata func() *metadata.Image
	Changed  func() <-chan struct{} // returns a channel that is closed when Metadata has changed

	CreateTopic func(context.Context) error // creates __share_group_state
	RetryFor    time.Duration               // how long a call continues after its first failure
}

// ShareStates is the client of the share coordinator, which may be on this broker or on another one. (Kafka classes
// DefaultStatePersister and PersisterStateManager.)
//
// Its methods block and may be called concurrently. They create the coordinator's topic if it is missing, retry while the
// coordinator moves, and do not retain their arguments. An error is that of ctx, matches an error of package sharestate, or
// is unexpected. After sharestate.ErrCoordinatorNotAvailable or the end of ctx, the change may or may not have been stored.
type ShareStates struct {
	sharestate.RepairLog // of all users of this client

	o       ShareStatesOptions
	batches *batcher[shareLane, sharestate.Request, sharestate.Result]
}

// NewShareStates returns a client. It has no goroutine while no call is in progress.
func NewShareStates(o ShareStatesOptions) *ShareStates {
	s := &ShareStates{o: o}
	s.batches = newBatcher(s.exchange, newShareFilter)
	return s
}

// Close ends the retries and queued requests of all calls, and waits for the client's goroutines.
func (s *ShareStates) Close() { s.batches.close() }

// Initialize creates or resets the state of a share partition. A start offset of -1 leaves the choice to the partition's leader.
func (s *ShareStates) Initialize(ctx context.Context, k sharestate.Key, stateEpoch int32, startOffset int64) error {
	_, err := s.do(ctx, sharestate.Request{Op: sharestate.Initialize, Key: k, State: sharestate.State{StateEpoch: stateEpoch, StartOffset: startOffset}})
	return err
}

// Read returns the state of a share partition, and fences the leaders of earlier epochs.
func (s *ShareStates) Read(ctx context.Context, k sharestate.Key, leaderEpoch int32) (sharestate.State, error) {
	state, err := s.do(ctx, sharestate.Request{Op: sharestate.Read, Key: k, State: sharestate.State{LeaderEpoch: leaderEpoch}})
	if err != nil {
		return sharestate.State{}, err
	}
	state.LeaderEpoch, state.DeliveryCompleteCount = leaderEpoch, 0 // ReadShareGroupState returns neither
	for _, b := range state.Batches {
		if b.State == sharestate.Acknowledged || b.State == sharestate.Archived {
			state.DeliveryCompleteCount += int32(b.Last - b.First + 1)
		}
	}
	return state, nil
}

// Write merges a change into the state of a share partition.
func (s *ShareStates) Write(ctx context.Context, k sharestate.Key, change sharestate.State) error {
	_, err := s.do(ctx, sharestate.Request{Op: sharestate.Write, Key: k, State: change})
	return err
}

// Summary returns the state of a share partition without its batches. The start offset is -1 if there is no state.
func (s *ShareStates) Summary(ctx context.Context, k sharestate.Key) (sharestate.State, error) {
	return s.do(ctx, sharestate.Request{Op: sharestate.Summarize, Key: k})
}

// Delete deletes the state of a share partition, if it has any.
func (s *ShareStates) Delete(ctx context.Context, k sharestate.Key) error {
	_, err := s.do(ctx, sharestate.Request{Op: sharestate.Delete, Key: k})
	return err
}

func (s *ShareStates) do(ctx context.Context, r sharestate.Request) (sharestate.State, error) {
	delays := backoff.Exponential(shareBackoffMin, shareBackoffMax)
	var deadline time.Time
	for {
		img := s.o.Metadata()
		state, err := s.attempt(ctx, img, r)
		switch {
		case err == nil:
			return state, nil
		case ctx.Err() != nil:
			return state, ctx.Err()
		case !s.isTemporary(r.Key, err):
			return state, err
		case deadline.IsZero():
			deadline = time.Now().Add(s.o.RetryFor)
		}
		if s.batches.life.Err() != nil || errors.Is(err, coordinator.ErrClosed) || !time.Now().Before(deadline) {
			return state, fmt.Errorf("%w: %v", sharestate.ErrCoordinatorNotAvailable, err)
		}
		changed := s.o.Changed()
		if s.o.Metadata() == img {
			awaitRetry(ctx, changed, delays.Next())
		}
	}
}

// awaitRetry waits until changed is closed, the delay has passed or ctx is done.
func awaitRetry(ctx context.Context, changed <-chan struct{}, delay time.Duration) {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// attempt sends a request once to the coordinator that img names.
func (s *ShareStates) attempt(ctx context.Context, img *metadata.Image, r sharestate.Request) (sharestate.State, error) {
	t := img.Topic(topic.ShareGroupState)
	if t == nil {
		if err := s.o.CreateTopic(ctx); err != nil {
			return sharestate.State{}, unreachable{fmt.Errorf("cannot create %s: %w", topic.ShareGroupState, err)}
		}
		return sharestate.State{}, unreachable{fmt.Errorf("%s does not exist yet", topic.ShareGroupState)}
	}
	switch shard := r.Key.Shard(int32(len(t.Partitions))); t.Partitions[shard].Leader {
	case s.o.NodeID:
		return s.o.Local.Do(ctx, r)
	case metadata.NoLeader:
		return sharestate.State{}, unreachable{fmt.Errorf("%s-%d has no leader", topic.ShareGroupState, shard)}
	default:
		return s.remote(ctx, t.Partitions[shard].Leader, r)
	}
}

// unreachable wraps the reason why a request did not get a response.
type unreachable struct{ error }

// isTemporary reports whether another attempt may succeed after err.
func (s *ShareStates) isTemporary(k sharestate.Key, err error) bool {
	if u, ok := err.(unreachable); ok {
		return !errors.Is(u.error, peer.ErrVersion)
	}
	switch kerr.TypedErrorForCode(errcode.OfShareState(err)) {
	case kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.RequestTimedOut, kerr.NetworkException:
		return true
	case kerr.UnknownTopicOrPartition:
		return k.ExistsIn(s.o.Metadata()) // the coordinator or this broker has not received the latest metadata yet
	}
	return false
}
