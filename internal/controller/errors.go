package controller

import (
	"errors"
	"fmt"
)

// A Kind is the reason for a rejection, as the name of Kafka's error code.
type Kind string

// The kinds, in the order of Kafka's codes.
const (
	UnknownTopicOrPartition     Kind = "UNKNOWN_TOPIC_OR_PARTITION"
	OutcomeUnknown              Kind = "REQUEST_TIMED_OUT"
	InvalidTopic                Kind = "INVALID_TOPIC_EXCEPTION"
	UnsupportedSASLMechanism    Kind = "UNSUPPORTED_SASL_MECHANISM"
	UnsupportedVersion          Kind = "UNSUPPORTED_VERSION"
	TopicAlreadyExists          Kind = "TOPIC_ALREADY_EXISTS"
	InvalidPartitions           Kind = "INVALID_PARTITIONS"
	InvalidReplicationFactor    Kind = "INVALID_REPLICATION_FACTOR"
	InvalidReplicaAssignment    Kind = "INVALID_REPLICA_ASSIGNMENT"
	InvalidConfig               Kind = "INVALID_CONFIG"
	NotController               Kind = "NOT_CONTROLLER"
	InvalidRequest              Kind = "INVALID_REQUEST"
	SecurityDisabled            Kind = "SECURITY_DISABLED"
	NotLeaderOrFollower         Kind = "NOT_LEADER_FOR_PARTITION"
	PreferredLeaderNotAvailable Kind = "PREFERRED_LEADER_NOT_AVAILABLE"
	EligibleLeadersNotAvailable Kind = "ELIGIBLE_LEADERS_NOT_AVAILABLE"
	ElectionNotNeeded           Kind = "ELECTION_NOT_NEEDED"
	NoReassignmentInProgress    Kind = "NO_REASSIGNMENT_IN_PROGRESS"
	ThrottlingQuotaExceeded     Kind = "THROTTLING_QUOTA_EXCEEDED"
	PolicyViolation             Kind = "POLICY_VIOLATION"
	TokensDisabled              Kind = "DELEGATION_TOKEN_AUTH_DISABLED"
	TokenNotFound               Kind = "DELEGATION_TOKEN_NOT_FOUND"
	TokenOwnerMismatch          Kind = "DELEGATION_TOKEN_OWNER_MISMATCH"
	TokenExpired                Kind = "DELEGATION_TOKEN_EXPIRED"
	StaleBrokerEpoch            Kind = "STALE_BROKER_EPOCH"
	FencedLeaderEpoch           Kind = "FENCED_LEADER_EPOCH"
	ResourceNotFound            Kind = "RESOURCE_NOT_FOUND"
	DuplicateResource           Kind = "DUPLICATE_RESOURCE"
	UnacceptableCredential      Kind = "UNACCEPTABLE_CREDENTIAL"
	InvalidUpdateVersion        Kind = "INVALID_UPDATE_VERSION"
	IneligibleReplica           Kind = "INELIGIBLE_REPLICA"
	NewLeaderElected            Kind = "NEW_LEADER_ELECTED"
	UnknownTopicID              Kind = "UNKNOWN_TOPIC_ID"
	DuplicateBrokerRegistration Kind = "DUPLICATE_BROKER_REGISTRATION"
	BrokerIDNotRegistered       Kind = "BROKER_ID_NOT_REGISTERED"
	ControllerIDNotRegistered   Kind = "CONTROLLER_ID_NOT_REGISTERED"
	InvalidRegistration         Kind = "INVALID_REGISTRATION"
)

// An Error is a rejected request. Nothing was changed, unless the Kind is OutcomeUnknown: then the next active
// controller may still commit the request's records.
type Error struct {
	Kind    Kind
	Message string // for the client
}

func (e *Error) Error() string { return e.Message }

// Is makes errors.Is(err, &Error{Kind: k}) true for errors of kind k.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Kind == e.Kind && t.Message == ""
}

// KindOf returns the Kind of err, or "" if err is not an *Error.
func KindOf(err error) Kind {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Kind
	}
	return ""
}

// IsUnavailable reports whether a request has failed only because no active controller has completed it. The caller may
// repeat the request if it is idempotent. Any other request may be repeated only after NotController.
func IsUnavailable(err error) bool {
	return KindOf(err) == NotController || KindOf(err) == OutcomeUnknown
}

func reject(k Kind, format string, args ...any) error {
	return &Error{Kind: k, Message: fmt.Sprintf(format, args...)}
}
