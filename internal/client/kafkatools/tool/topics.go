package tool

import (
	"context"
	"errors"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// AllTopics returns the brokers, and the topics that the principal may describe.
func (c *Client) AllTopics(ctx context.Context) (*kmsg.MetadataResponse, error) {
	return kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.Call("listTopics"))
}

// TopicFilter compiles the argument of an option that selects topics. Commas separate alternatives, and spaces and
// enclosing quotes are dropped. (Kafka: TopicFilter.IncludeList.)
func TopicFilter(argument string) (*regexp.Regexp, error) {
	expression := strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(strings.TrimSpace(argument)), `"'`)
	filter, err := Pattern(expression)
	if invalid, ok := errors.AsType[*syntax.Error](err); ok {
		switch invalid.Code {
		case syntax.ErrInvalidPerlOp, syntax.ErrInvalidEscape, syntax.ErrInvalidNamedCapture, syntax.ErrInvalidRepeatOp: // Java may accept these
			return nil, Throw(RuntimeException, "%s is not supported by gregor: its regular expressions have RE2's syntax, which has no %s", expression, invalid.Expr)
		}
		return nil, Throw(RuntimeException, "%s is an invalid regex.", expression)
	}
	return filter, err
}

// ValidateTopicName returns the InvalidTopicException with which Kafka's tools reject an illegal name.
func ValidateTopicName(name string) error {
	var reason string
	switch {
	case topic.ValidateName(name) == nil:
		return nil
	case name == "":
		reason = "the empty string is not allowed"
	case name == "." || name == "..":
		reason = "'" + name + "' is not allowed"
	case len(name) > topic.NameLengthMax:
		reason = "the length of '" + name + "' is longer than the max allowed length 249"
	default:
		reason = "'" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	}
	return ErrorForCode(kerr.InvalidTopicException.Code, new("Topic name is invalid: "+reason))
}
