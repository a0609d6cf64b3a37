package sharestate

import "errors"

// Errors with which the coordinator rejects a request, named after Kafka's error codes. The client in package rpc
// returns errors that match these, whether the coordinator is local or remote.
var (
	ErrInvalidRequest          = errors.New("the request is invalid")
	ErrFencedLeaderEpoch       = errors.New("the leader epoch is fenced: the share partition has a newer leader")
	ErrFencedStateEpoch        = errors.New("the state epoch is fenced: the share partition has been initialized again")
	ErrUnknownTopicOrPartition = errors.New("the topic or partition does not exist")
	ErrCoordinatorNotAvailable = errors.New("the share coordinator is not available")
)

// An invalidRequest matches ErrInvalidRequest and has its own message.
type invalidRequest string

func (e invalidRequest) Error() string { return string(e) }
func (invalidRequest) Unwrap() error   { return ErrInvalidRequest }

// An AppendError reports that a change could not be written to __share_group_state.
type AppendError struct{ Err error }

func (e *AppendError) Error() string {
	return "cannot write the share partition state: " + e.Err.Error()
}
func (e *AppendError) Unwrap() error { return e.Err }
