package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
)

// A BrokerError is an error code together with the broker's explanation of it.
type BrokerError struct {
	Code    *kerr.Error
	Message string
}

func (e *BrokerError) Error() string { return e.Code.Message + ": " + e.Message }
func (e *BrokerError) Unwrap() error { return e.Code }

// A ConnectError means that no broker accepted the client.
type ConnectError struct{ error }

func (e *ConnectError) Unwrap() error { return e.error }

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

func unauthorized(err error) bool {
	return isAny(err, kerr.ClusterAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed, kerr.DelegationTokenAuthorizationFailed)
}

// Denied reports whether an error means that the user lacks a permission.
func Denied(err error) bool { return unauthorized(err) || schemas.Denied(err) }

// NotFound reports whether an error means that a topic, a partition, a group, a transactional ID or a mirror does not exist.
func NotFound(err error) bool {
	return isAny(err, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.InvalidTopicException, ErrNoGroup, kerr.GroupIDNotFound, kerr.TransactionalIDNotFound, ErrNoMirror, ErrNoDeletedTopic)
}

// An AbsentError says that the object of a deletion does not exist.
type AbsentError string

func (e AbsentError) Error() string { return string(e) }

// Absent reports whether an error means that the object of a deletion does not exist. Unlike NotFound, it excludes an invalid name
// and a topic that has been replaced.
func Absent(err error) bool {
	return errors.As(err, new(AbsentError)) || schemas.Absent(err) ||
		isAny(err, kerr.UnknownTopicOrPartition, ErrNoGroup, kerr.GroupIDNotFound, kerr.ResourceNotFound, ErrNoMirror, ErrNoDeletedTopic)
}

// Recoverable reports whether an error may go away when a broker returns or a leader is elected.
func Recoverable(err error) bool {
	return !Denied(err) && !NotFound(err) && (isTransient(err) || kerr.IsRetriable(err))
}

// Unanswered reports whether an error says nothing about the request itself, because the cluster could not be reached, did
// not respond in time, or does not let this user ask.
func Unanswered(err error) bool {
	return errors.As(err, new(*ConnectError)) || errors.As(err, new(*net.OpError)) || unauthorized(err) ||
		errors.As(err, new(*kgo.ErrFirstReadEOF)) || errors.As(err, new(unreachableError)) || schemas.Unanswered(err) ||
		isAny(err, context.DeadlineExceeded, context.Canceled, kerr.RequestTimedOut, io.ErrUnexpectedEOF)
}

// CoordinatorUnavailable reports whether an error means that a group's coordinator could not be asked.
func CoordinatorUnavailable(err error) bool { return errors.Is(err, kerr.CoordinatorNotAvailable) }

// WithUnknownOutcome adds a warning to the error of a change, unless the error shows that the cluster has rejected it.
func WithUnknownOutcome(err error) error {
	if Recoverable(err) {
		return unknownOutcomeError{err}
	}
	return err
}

type unknownOutcomeError struct{ error }

func (e unknownOutcomeError) Unwrap() error { return e.error }

func (e unknownOutcomeError) Error() string {
	return "the cluster has not confirmed the change. It may have been made, or may still be made when the cluster recovers, " +
		"so check before you repeat it (" + contactFailure(e.error) + ")"
}

// ErrorText returns the text of an error for a user. It replaces Go's words for a timeout. Once the cluster has accepted the
// client, it also replaces franz-go's guess that a closed connection is due to the TLS or SASL settings.
func ErrorText(err error) string {
	text, late := err.Error(), context.DeadlineExceeded.Error()
	closed, found := errors.AsType[*kgo.ErrFirstReadEOF](err)
	if found && !errors.As(err, new(*ConnectError)) {
		text = strings.ReplaceAll(text, closed.Error(), connectionClosed)
	}
	return strings.NewReplacer("in time: "+late, "in time", late, "no response in time").Replace(text)
}

const connectionClosed = "the broker closed the connection"

// contactFailure describes a failed request to one broker of a cluster that has accepted the client.
func contactFailure(err error) string {
	if errors.Is(err, io.EOF) {
		return connectionClosed
	}
	return ErrorText(err)
}

// credentialsRejected completes a sentence about a broker for which Unauthenticated is true.
const credentialsRejected = "rejects this client's credentials"

// whyNoResponse completes a sentence about a broker to which a request has failed. A broker that rejects a password has
// responded, although the client's earlier connections to other brokers may still work.
func whyNoResponse(err error) string {
	if Unauthenticated(err) {
		return credentialsRejected
	}
	return "does not respond"
}

// Advice returns what to do about a common error code, or "".
func Advice(err error) string {
	switch {
	case unauthorized(err):
		return `the user lacks a permission; an administrator can look it up with "gregor acls explain" and grant it with "gregor acls add"`
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return `"gregor topics list" shows the topics that exist`
	case isAny(err, ErrNoGroup, kerr.GroupIDNotFound):
		return `"gregor groups list" shows the groups that exist`
	case errors.Is(err, kerr.InvalidConfig):
		return `"gregor config explain KEY" shows the valid values; a time or a size may have a unit, as in 7d, 90m or 10GiB`
	case errors.Is(err, ErrNoMirror):
		return `"gregor mirror list" shows the mirrors that exist`
	case isAny(err, kerr.RequestTimedOut, kerr.LeaderNotAvailable, kerr.NotEnoughReplicas, kerr.CoordinatorNotAvailable, kerr.NotController):
		return `"gregor cluster health" shows whether brokers or controllers are down`
	}
	return ""
}

// withMessage attaches the broker's explanation to an error code. It returns other errors unchanged.
func withMessage(err error, message string) error {
	if code, ok := errors.AsType[*kerr.Error](err); ok && message != "" {
		return &BrokerError{code, message}
	}
	return err
}

// responseError converts the error fields of a response. It returns nil for code 0.
func responseError(code int16, message *string) error {
	if message == nil {
		return kerr.ErrorForCode(code)
	}
	return withMessage(kerr.ErrorForCode(code), *message)
}

func topicError(name string, err error, message string) error {
	return fmt.Errorf("topic %s: %w", name, withMessage(err, message))
}

func userError(name string, err error, message string) error {
	return fmt.Errorf("user %q: %w", name, withMessage(err, message))
}

// NoAuthorizer reports whether an error means that the cluster has no authorizer, and therefore no ACLs.
func NoAuthorizer(err error) bool { return errors.Is(err, kerr.SecurityDisabled) }
