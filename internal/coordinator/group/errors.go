package group

import (
	"errors"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// Errors with which the coordinator rejects a request, named after Kafka's error codes. Some responses, such as those
// of DescribeGroups and DeleteGroups, pass their texts on to clients.
var (
	ErrUnknownMemberID           = errors.New("the group has no member with this ID")
	ErrFencedInstanceID          = errors.New("the member is fenced: another member has joined with the same group.instance.id")
	ErrRebalanceInProgress       = errors.New("the group is rebalancing; the member must rejoin")
	ErrIllegalGeneration         = errors.New("the generation does not match the group's current generation")
	ErrInconsistentGroupProtocol = errors.New("the member's protocol type or protocols are incompatible with those of the group")
	ErrMemberIDRequired          = errors.New("the member must rejoin with the member ID in this response")
	ErrGroupMaxSizeReached       = errors.New("the group has reached its maximum size (group.max.size or group.consumer.max.size)")
	ErrInvalidSessionTimeout     = errors.New("the session timeout must be between group.min.session.timeout.ms and group.max.session.timeout.ms")
	ErrInvalidGroupID            = errors.New("the group ID is invalid")
	ErrGroupIDNotFound           = errors.New("the group does not exist")
	ErrNonEmptyGroup             = errors.New("the group is not empty")
	ErrGroupSubscribedToTopic    = errors.New("a member of the group is subscribed to the topic")
	ErrUnstableOffsetCommit      = errors.New("the partition has a pending offset commit in an open transaction")
	ErrOffsetMetadataTooLarge    = errors.New("the offset metadata is larger than offset.metadata.max.bytes")
	ErrCoordinatorNotAvailable   = errors.New("the group coordinator is not available because __consumer_offsets does not exist yet")
	ErrInvalidRequest            = errors.New("the request is invalid")
	ErrTooManyGroups             = errors.New("cannot create the group: the number of groups has reached gregor.groups.max")
	ErrFencedMemberEpoch         = errors.New("the member epoch is fenced; the member must revoke its partitions and rejoin")
	ErrStaleMemberEpoch          = errors.New("the member epoch is stale")
	ErrUnreleasedInstanceID      = errors.New("the group.instance.id is still in use by another member, which must leave first")
	ErrUnsupportedAssignor       = errors.New("the assignor is not supported")
	ErrInvalidRegularExpression  = errors.New("the subscription pattern is not a valid RE2 regular expression")
	ErrNoMemberEpochs            = errors.New("members that use the consumer protocol must use OffsetCommit version 9 or later")
)

// errGroupGone makes a member join again if its group has expired, or was deleted or converted, while the member was
// unreachable. Clients treat Kafka's GROUP_ID_NOT_FOUND as fatal.
var errGroupGone = fmt.Errorf("%w: its group no longer exists", ErrUnknownMemberID)

// errConverted makes a client repeat a JoinGroup that was waiting when its group was upgraded. librdkafka passes Kafka's
// REBALANCE_IN_PROGRESS on to the application as an error.
var errConverted = fmt.Errorf("%w: the group was upgraded to the consumer protocol", coordinator.ErrLoading)

// errProtocolsUnknown makes a client repeat its JoinGroup after a backoff.
var errProtocolsUnknown = fmt.Errorf("%w: the protocols of the group's members are not known yet", coordinator.ErrLoading)

// An AppendError reports that a change to a group could not be written. Err is the error from the log; the client
// receives the error code that Kafka's coordinator maps it to.
type AppendError struct {
	Group string
	Err   error
}

func (e *AppendError) Error() string {
	return fmt.Sprintf("cannot write the state of group %.200q: %v", e.Group, e.Err)
}
func (e *AppendError) Unwrap() error { return e.Err }

func (g *group) appendError(err error) error {
	if err == nil {
		return nil
	}
	return &AppendError{g.id, err}
}
