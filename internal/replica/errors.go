package replica

import "errors"

// Errors that reject a request. Errors of the log are returned unchanged.
var (
	ErrUnknownTopicOrPartition = errors.New("unknown topic or partition")
	ErrUnknownTopicID          = errors.New("unknown topic id")
	ErrInconsistentTopicID     = errors.New("topic id does not match the topic's current id")
	ErrNotLeaderOrFollower     = errors.New("this broker is not the leader of the partition")
	ErrOffline                 = errors.New("replica is offline because its log is unavailable")
	ErrFencedLeaderEpoch       = errors.New("the request's leader epoch is older than the partition's")
	ErrUnknownLeaderEpoch      = errors.New("the request's leader epoch is newer than the partition's")
	ErrNotEnoughReplicas       = errors.New("fewer in-sync replicas than min.insync.replicas")
	// ErrNotEnoughReplicasAfterAppend means that the ISR shrank after the append. The records stay in the log.
	ErrNotEnoughReplicasAfterAppend = errors.New("records were appended, but there are now fewer in-sync replicas than min.insync.replicas")
	// ErrTimedOut means that the records are in the leader's log but not yet on all in-sync replicas.
	ErrTimedOut        = errors.New("timed out waiting for the in-sync replicas")
	ErrPolicyViolation = errors.New("the topic's configuration does not allow this operation")
	ErrMirrored        = errors.New("the topic is a read-only mirror of another cluster's topic")
	ErrPromoting       = errors.New("the mirrored topic is being promoted, and will accept records soon")
	// ErrMirroredMarker rejects the marker of a transaction from before a failback. The source decides that
	// transaction.
	ErrMirroredMarker = errors.New("only the source of a mirrored topic ends its transactions")
	// ErrOffsetNotAvailable means that a new leader's high watermark has not caught up yet (KIP-207).
	ErrOffsetNotAvailable = errors.New("offset is not available until the new leader's high watermark has caught up")
)
