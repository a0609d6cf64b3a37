package share

import (
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/replica"
)

// Errors with which a request is rejected, named after Kafka's error codes.
var (
	ErrInvalidRequest     = errors.New("the request is invalid")
	ErrInvalidRecordState = errors.New("the record state is invalid")
	ErrSessionNotFound    = errors.New("the share session was not found; open a new one with epoch 0")
	ErrSessionEpoch       = errors.New("the share session epoch is invalid")
	ErrSessionLimit       = errors.New("the limit of share sessions has been reached")
)

var (
	errNotLoaded = fmt.Errorf("%w: the group has not fetched this partition from this leader", replica.ErrUnknownTopicOrPartition)
	errUnloaded  = fmt.Errorf("%w: the share partition was unloaded", replica.ErrNotLeaderOrFollower)
	errNoState   = errors.New("the share coordinator has no state for this partition: it was not assigned to the group, its offsets were deleted, " +
		"or the state was lost and the group coordinator has not recreated it yet")
)

// stateError converts an error of the share coordinator to the one for the client. stale reports that the share
// partition no longer matches the stored state, so it must be unloaded.
func stateError(err error) (stale bool, _ error) {
	switch {
	case err == nil:
		return false, nil
	case errors.Is(err, sharestate.ErrFencedLeaderEpoch), errors.Is(err, sharestate.ErrFencedStateEpoch):
		return true, fmt.Errorf("%w: %v", replica.ErrNotLeaderOrFollower, err)
	case errors.Is(err, sharestate.ErrUnknownTopicOrPartition):
		return true, replica.ErrUnknownTopicOrPartition
	case errors.Is(err, sharestate.ErrInvalidRequest):
		return true, errNoState
	case errors.Is(err, sharestate.ErrCoordinatorNotAvailable):
		return false, sharestate.ErrCoordinatorNotAvailable
	}
	return false, fmt.Errorf("%w: %v", sharestate.ErrCoordinatorNotAvailable, err)
}
