package errcode

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/telemetry"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/vfs"
)

// A codedError is an error with an explicit Kafka error code and its own message.
type codedError struct {
	err *kerr.Error
	msg string
}

func (r *codedError) Error() string { return r.msg }
func (r *codedError) Unwrap() error { return r.err }

// New returns an error with the code of err and the message msg.
func New(err *kerr.Error, msg string) error { return &codedError{err, msg} }

// codes maps the errors of the lower layers to Kafka's error codes. The first match wins.
//
// inGroup, if set, is the code to use instead when the error occurs while a coordinator appends to its own log. The
// client should then find the coordinator again or retry later, and not conclude that its request was invalid.
var codes = []struct {
	err           error
	code, inGroup *kerr.Error
}{
	{context.DeadlineExceeded, kerr.RequestTimedOut, kerr.CoordinatorNotAvailable},
	{context.Canceled, kerr.RequestTimedOut, kerr.CoordinatorNotAvailable},

	{replica.ErrUnknownTopicOrPartition, kerr.UnknownTopicOrPartition, kerr.CoordinatorNotAvailable},
	{replica.ErrUnknownTopicID, kerr.UnknownTopicID, nil},
	{replica.ErrInconsistentTopicID, kerr.InconsistentTopicID, nil},
	{replica.ErrNotLeaderOrFollower, kerr.NotLeaderForPartition, kerr.NotCoordinator},
	{replica.ErrOffline, kerr.KafkaStorageError, kerr.NotCoordinator},
	{replica.ErrFencedLeaderEpoch, kerr.FencedLeaderEpoch, kerr.NotCoordinator},
	{replica.ErrUnknownLeaderEpoch, kerr.UnknownLeaderEpoch, nil},
	{replica.ErrOffsetNotAvailable, kerr.OffsetNotAvailable, nil},
	{replica.ErrRepairPending, kerr.LeaderNotAvailable, nil}, // clients of all versions retry ListOffsets after this code
	{replica.ErrNotEnoughReplicas, kerr.NotEnoughReplicas, kerr.CoordinatorNotAvailable},
	{replica.ErrNotEnoughReplicasAfterAppend, kerr.NotEnoughReplicasAfterAppend, kerr.CoordinatorNotAvailable},
	{catalog.ErrNotReady, kerr.ReplicaNotAvailable, nil},
	{replica.ErrTimedOut, kerr.RequestTimedOut, kerr.CoordinatorNotAvailable},
	{replica.ErrPolicyViolation, kerr.PolicyViolation, nil},
	{replica.ErrMirrored, kerr.PolicyViolation, nil},
	{replica.ErrPromoting, kerr.NotEnoughReplicas, nil},                // every producer retries after this code
	{replica.ErrMirroredMarker, kerr.UnsupportedForMessageFormat, nil}, // a coordinator skips the partition after this code
	{replica.ErrTransactionUnconfirmed, kerr.NotEnoughReplicas, kerr.CoordinatorNotAvailable},
	{replica.ErrSessionNotFound, kerr.FetchSessionIDNotFound, nil},
	{replica.ErrSessionEpoch, kerr.InvalidFetchSessionEpoch, nil},
	{replica.ErrSessionTopicID, kerr.FetchSessionTopicIDError, nil},

	{quorum.ErrOutcomeUnknown, kerr.RequestTimedOut, nil}, // the next code would make the sender repeat the change
	{quorum.ErrNotLeader, kerr.NotLeaderForPartition, nil},
	{quorum.ErrFencedEpoch, kerr.FencedLeaderEpoch, nil},
	{quorum.ErrUnknownEpoch, kerr.UnknownLeaderEpoch, nil},
	{quorum.ErrSnapshotNotFound, kerr.SnapshotNotFound, nil},
	{quorum.ErrPositionOutOfRange, kerr.PositionOutOfRange, nil},
	{quorum.ErrOtherCluster, kerr.InconsistentClusterID, nil},
	{quorum.ErrStaticVoters, kerr.UnsupportedVersion, nil},
	{quorum.ErrDuplicateVoter, kerr.DuplicateVoter, nil},
	{quorum.ErrVoterNotFound, kerr.VoterNotFound, nil},
	{quorum.ErrInvalidVoter, kerr.InvalidRequest, nil},
	{quorum.ErrVotersNotReady, kerr.RequestTimedOut, nil},

	{coordinator.ErrNotCoordinator, kerr.NotCoordinator, nil},
	{coordinator.ErrLoading, kerr.CoordinatorLoadInProgress, nil},
	{coordinator.ErrClosed, kerr.CoordinatorNotAvailable, nil},
	{group.ErrCoordinatorNotAvailable, kerr.CoordinatorNotAvailable, nil},
	{group.ErrUnknownMemberID, kerr.UnknownMemberID, nil},
	{group.ErrFencedInstanceID, kerr.FencedInstanceID, nil},
	{group.ErrRebalanceInProgress, kerr.RebalanceInProgress, nil},
	{group.ErrIllegalGeneration, kerr.IllegalGeneration, nil},
	{group.ErrInconsistentGroupProtocol, kerr.InconsistentGroupProtocol, nil},
	{group.ErrMemberIDRequired, kerr.MemberIDRequired, nil},
	{group.ErrGroupMaxSizeReached, kerr.GroupMaxSizeReached, nil},
	{group.ErrInvalidSessionTimeout, kerr.InvalidSessionTimeout, nil},
	{group.ErrInvalidGroupID, kerr.InvalidGroupID, nil},
	{group.ErrGroupIDNotFound, kerr.GroupIDNotFound, nil},
	{group.ErrNonEmptyGroup, kerr.NonEmptyGroup, nil},
	{group.ErrGroupSubscribedToTopic, kerr.GroupSubscribedToTopic, nil},
	{group.ErrUnstableOffsetCommit, kerr.UnstableOffsetCommit, nil},
	{group.ErrOffsetMetadataTooLarge, kerr.OffsetMetadataTooLarge, nil},
	{group.ErrInvalidRequest, kerr.InvalidRequest, nil},
	{group.ErrTooManyGroups, kerr.PolicyViolation, nil},
	{group.ErrMemoryFull, kerr.CoordinatorNotAvailable, nil}, // every client retries every group request after this code
	{group.ErrFencedMemberEpoch, kerr.FencedMemberEpoch, nil},
	{group.ErrStaleMemberEpoch, kerr.StaleMemberEpoch, nil},
	{group.ErrUnreleasedInstanceID, kerr.UnreleasedInstanceID, nil},
	{group.ErrUnsupportedAssignor, kerr.UnsupportedAssignor, nil},
	{group.ErrInvalidRegularExpression, kerr.InvalidRegularExpression, nil},
	{group.ErrNoMemberEpochs, kerr.UnsupportedVersion, nil},
	{group.ErrDescriptionsDisabled, kerr.UnsupportedVersion, nil},
	{group.ErrDescriptionNotStored, kerr.StreamsTopologyDescriptionUpdateFailed, nil},
	{streams.ErrInvalidTopology, kerr.StreamsInvalidTopology, nil},
	{streams.ErrInvalidTopologyEpoch, kerr.StreamsInvalidTopologyEpoch, nil},
	{streams.ErrInvalidRequest, kerr.InvalidRequest, nil},
	{txn.ErrInvalidID, kerr.InvalidRequest, nil},
	{txn.ErrInvalidTimeout, kerr.InvalidTransactionTimeout, nil},
	{txn.ErrUnknownID, kerr.TransactionalIDNotFound, nil},
	{txn.ErrOtherProducer, kerr.InvalidProducerIDMapping, nil},
	{txn.ErrFenced, kerr.ProducerFenced, nil},
	{txn.ErrConcurrent, kerr.ConcurrentTransactions, nil},
	{txn.ErrInvalidState, kerr.InvalidTxnState, nil},
	{txn.ErrNotAdded, kerr.TransactionAbortable, nil},
	{share.ErrInvalidRequest, kerr.InvalidRequest, nil},
	{share.ErrInvalidRecordState, kerr.InvalidRecordState, nil},
	{share.ErrSessionNotFound, kerr.ShareSessionNotFound, nil},
	{share.ErrSessionEpoch, kerr.InvalidShareSessionEpoch, nil},
	{share.ErrSessionLimit, kerr.ShareSessionLimitReached, nil},
	{sharestate.ErrInvalidRequest, kerr.InvalidRequest, nil},
	{sharestate.ErrFencedLeaderEpoch, kerr.FencedLeaderEpoch, nil},
	{sharestate.ErrFencedStateEpoch, kerr.FencedStateEpoch, nil},
	{sharestate.ErrUnknownTopicOrPartition, kerr.UnknownTopicOrPartition, nil},
	{sharestate.ErrCoordinatorNotAvailable, kerr.CoordinatorNotAvailable, nil},

	{telemetry.ErrInstance, kerr.InvalidRequest, nil},
	{telemetry.ErrTooEarly, kerr.ThrottlingQuotaExceeded, nil},
	{telemetry.ErrSubscription, kerr.UnknownSubscriptionID, nil},
	{telemetry.ErrCompression, kerr.UnsupportedCompressionType, nil},
	{telemetry.ErrTooLarge, kerr.TelemetryTooLarge, nil},
	{telemetry.ErrPayload, kerr.InvalidRecord, nil},

	{commitlog.ErrOffsetOutOfRange, kerr.OffsetOutOfRange, nil},
	{commitlog.ErrNotReady, kerr.ReplicaNotAvailable, nil},
	{commitlog.ErrOffsetRemote, kerr.OffsetMovedToTieredStorage, nil},
	{commitlog.ErrRecordListTooLarge, kerr.RecordListTooLarge, kerr.UnknownServerError},
	{commitlog.ErrOutOfOrderSequence, kerr.OutOfOrderSequenceNumber, nil},
	{commitlog.ErrInvalidProducerEpoch, kerr.InvalidProducerEpoch, nil},
	{commitlog.ErrInvalidTxnState, kerr.InvalidTxnState, nil},
	{commitlog.ErrStaleGuard, kerr.NotEnoughReplicas, kerr.CoordinatorNotAvailable}, // every producer retries after these codes
	{commitlog.ErrUnknownRetry, kerr.NotEnoughReplicasAfterAppend, nil},             // clients retry, and know that the batch may be written
	{commitlog.ErrNoProducerMemory, kerr.NotEnoughReplicas, kerr.CoordinatorNotAvailable},
	{commitlog.ErrTransactionCoordinatorFenced, kerr.TransactionCoordinatorFenced, nil},
	{commitlog.ErrStorage, kerr.KafkaStorageError, kerr.NotCoordinator},

	{record.ErrUnsupportedForFormat, kerr.UnsupportedForMessageFormat, nil},
	{logdir.ErrUnknownPartition, kerr.ReplicaNotAvailable, nil},
	{logdir.ErrMayExist, kerr.KafkaStorageError, kerr.NotCoordinator},
	{logdir.ErrNoDirectory, kerr.LogDirNotFound, nil},
	{logdir.ErrCordoned, kerr.InvalidReplicaAssignment, nil},
	{logdir.ErrNameTooLong, kerr.InvalidTopicException, nil},
	{logdir.ErrClosed, kerr.KafkaStorageError, kerr.NotCoordinator},

	{record.ErrTooLarge, kerr.MessageTooLarge, kerr.UnknownServerError},
	{record.ErrUnsupportedCompression, kerr.UnsupportedCompressionType, nil},
	{record.ErrInvalidTimestamp, kerr.InvalidTimestamp, nil},
	{record.ErrInvalidRecord, kerr.InvalidRecord, nil},
	{record.ErrDecompressedTooLarge, kerr.InvalidRecord, nil},
	{record.ErrCorrupt, kerr.CorruptMessage, nil},
	{record.ErrShort, kerr.CorruptMessage, nil},
}

// byName maps the names of Kafka's errors to the errors. Each controller.Kind is such a name.
var byName = func() map[string]*kerr.Error {
	names := map[string]*kerr.Error{}
	for code := range int16(math.MaxUint8) {
		if k := kerr.TypedErrorForCode(code); k != nil && k != kerr.UnknownServerError {
			names[k.Message] = k
		}
	}
	return names
}()

// Of returns the Kafka error code of err, or 0 for nil. An error that is not in the table becomes UNKNOWN_SERVER_ERROR,
// which clients do not retry.
func Of(err error) int16 {
	if err == nil {
		return 0
	}
	k, _ := kafkaErrors(err)
	return k.Code
}

// OfGroup returns the error code for an error of the group coordinator.
func OfGroup(err error) int16 {
	if err == nil { // errors.As would allocate
		return 0
	}
	if _, failed := errors.AsType[*group.AppendError](err); !failed {
		return Of(err)
	}
	_, k := kafkaErrors(err)
	return k.Code
}

// OfCommit returns the error code for an offset commit that has failed as a whole.
func OfCommit(err error) int16 {
	isTooLarge := errors.Is(err, coordinator.ErrBatchTooLarge) || errors.Is(err, record.ErrTooLarge) || errors.Is(err, commitlog.ErrRecordListTooLarge)
	if isTooLarge {
		return kerr.InvalidCommitOffsetSize.Code
	}
	return OfGroup(err)
}

// OfTxn returns the error code for an error of the transaction coordinator. knowsFenced reports whether the client's
// version supports PRODUCER_FENCED (KIP-588).
func OfTxn(err error, knowsFenced bool) int16 {
	if _, failed := errors.AsType[*txn.AppendError](err); failed {
		_, k := kafkaErrors(err)
		return k.Code
	}
	if errors.Is(err, statebudget.ErrFull) { // every client retries after this code
		return kerr.CoordinatorNotAvailable.Code
	}
	if !knowsFenced && errors.Is(err, txn.ErrFenced) {
		return kerr.InvalidProducerEpoch.Code
	}
	return Of(err)
}

// OfShareState returns the error code for an error of the share coordinator.
func OfShareState(err error) int16 {
	if errors.Is(err, statebudget.ErrFull) {
		// After a retriable code, each share partition would keep a call open. The group coordinator backs off instead.
		return kerr.UnknownServerError.Code
	}
	if _, failed := errors.AsType[*sharestate.AppendError](err); failed {
		_, k := kafkaErrors(err)
		return k.Code
	}
	return Of(err)
}

// kafkaErrors returns the Kafka error for err, and the one to use if err occurred in a coordinator's log.
func kafkaErrors(err error) (k, inGroup *kerr.Error) {
	if k, ok := errors.AsType[*kerr.Error](err); ok {
		return k, k
	}
	if k, ok := byName[string(controller.KindOf(err))]; ok {
		return k, k
	}
	for i := range codes {
		if errors.Is(err, codes[i].err) {
			return codes[i].code, cmp.Or(codes[i].inGroup, codes[i].code)
		}
	}
	if vfs.FaultOf(err) > vfs.ValueFault { // a read failed, or no file descriptor was available
		return kerr.KafkaStorageError, kerr.NotCoordinator
	}
	return kerr.UnknownServerError, kerr.UnknownServerError
}

// Message returns the value for the ErrorMessage field of a response, or nil if err is nil. It truncates a text that
// exceeds the protocol's limit for strings, which can happen if it quotes the request.
func Message(err error) *string {
	if err == nil {
		return nil
	}
	text := err.Error()
	if len(text) > math.MaxInt16 {
		text = strings.ToValidUTF8(text[:math.MaxInt16], "")
	}
	return &text
}

// ToController converts an error code and message from a controller's response to a *controller.Error. It returns nil
// for code 0.
func ToController(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	k := kerr.TypedErrorForCode(code)
	if message == nil {
		message = &k.Description
	}
	return &controller.Error{Kind: controller.Kind(k.Message), Message: *message}
}
