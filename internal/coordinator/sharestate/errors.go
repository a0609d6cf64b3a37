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
