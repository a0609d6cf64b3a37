package source

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

var (
	// ErrUnknownTopic means that a broker of the source does not know a topic that the mirror's principal may describe.
	ErrUnknownTopic = errors.New("the source has no such topic")

	// ErrDenied matches every authorization failure. The text of the error names the missing right.
	ErrDenied = errors.New("the source denied access")
)

// The rights that several requests need.
const (
	readRight            = "Read on the topic"
	describeClusterRight = "Describe on the cluster"
)

// denied returns the ErrDenied for a right, such as "Read on the topic".
func denied(right string) error {
	return fmt.Errorf("%w: the mirror's principal needs %s", ErrDenied, right)
}

func isDenial(code int16) bool {
	return code == kerr.TopicAuthorizationFailed.Code || code == kerr.GroupAuthorizationFailed.Code || code == kerr.ClusterAuthorizationFailed.Code
}

// codeError translates an error code as a follower does. right is what the request needs. It returns nil for 0.
func codeError(code int16, right string) error {
	if isDenial(code) {
		return denied(right)
	}
	return rpc.LeaderError(code)
}

// topicError is codeError for a request that needs an operation on a topic as a whole.
func topicError(code int16, operation, name string) error {
	switch code {
	case 0:
		return nil
	case kerr.UnknownTopicOrPartition.Code:
		return ErrUnknownTopic
	}
	return codeError(code, fmt.Sprintf("%s on topic %.249q", operation, name))
}

// omitted returns the error for a response that lacks something that was requested.
func omitted(what string) error {
	return fmt.Errorf("%w: the source omitted %s", rpc.ErrMalformed, what)
}

// isUnsupported reports whether a request failed because the source lacks its API.
func isUnsupported(err error) bool { return errors.Is(err, peer.ErrVersion) }
