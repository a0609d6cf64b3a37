package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The errors of the operations on deleted topics that callers distinguish.
var (
	ErrNoUndelete     = errors.New("the cluster does not keep deleted topics: its brokers run Apache Kafka or an earlier release of gregor")
	ErrNoDeletedTopic = errors.New("it is not among the deleted topics")
)

// undeleteResponseTimeout is twice the time for which a broker works on a request.
const undeleteResponseTimeout = time.Minute

// callDeleted sends a request about deleted topics once.
func (c *Client) callDeleted(ctx context.Context, r undeletion.Request) (response undeletion.Response, err error) {
	view := *c
	if r.Action != undeletion.List { // franz-go would give up after ten seconds
		if view.kafka, err = c.newKafkaClient(ctx, kgo.RequestTimeoutOverhead(undeleteResponseTimeout)); err != nil {
			return response, err
		}
		defer view.Close()
	}
	to, _, err := view.responsiveBroker(ctx)
	if err != nil {
		return response, err
	}
	req := taggedRequest{tag: extension.UndeleteTag, body: r, subject: "deleted topics", unsupported: ErrNoUndelete}
	if r.Action != undeletion.List && !r.ValidateOnly {
		req.unanswered = WithUnknownOutcome
	}
	if err := req.send(ctx, to, &response); err != nil {
		return undeletion.Response{}, err
	}
	if response.Error != "" {
		return response, errors.New(response.Error)
	}
	return response, nil
}

var errNoDeletedResult = errors.New("the broker's response about deleted topics has no result")

// ListDeletedTopics lists the deleted topics that are in their grace period, and that the user may describe.
func (c *Client) ListDeletedTopics(ctx context.Context) (*undeletion.Listing, error) {
	response, err := c.callDeleted(ctx, undeletion.Request{Action: undeletion.List})
	if err == nil && response.Listing == nil {
		err = errNoDeletedResult
	}
	return response.Listing, err
}

// FindDeletedTopic returns the deleted topic with a name. id may be zero unless several have that name.
func (c *Client) FindDeletedTopic(ctx context.Context, name string, id uuid.UUID) (undeletion.Topic, error) {
	l, err := c.ListDeletedTopics(ctx)
	if err != nil {
		return undeletion.Topic{}, err
	}
	found := slices.DeleteFunc(l.Topics, func(t undeletion.Topic) bool { return t.Name != name || !id.IsZero() && t.ID != id })
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return undeletion.Topic{}, fmt.Errorf("%d deleted topics have the name %s; choose one with --id:%s", len(found), name, describeChoices(found))
	case c.isHidden(ctx, name):
		return undeletion.Topic{}, topicError(name, kerr.TopicAuthorizationFailed, "")
	case l.Stale != "":
		return undeletion.Topic{}, fmt.Errorf("topic %s: the list of deleted topics is not current: %s", name, l.Stale)
	case !id.IsZero():
		name += " with ID " + id.String()
	}
	why := cmp.Or(l.Disabled, "it exists, was purged, or its grace period has ended; see gregor topics list --deleted")
	return undeletion.Topic{}, fmt.Errorf("topic %s: %w: %s", name, ErrNoDeletedTopic, why)
}

// isHidden reports whether the user is known to lack the permission to describe a topic with the name.
func (c *Client) isHidden(ctx context.Context, name string) bool {
	m, err := topicMetadata(ctx, c.kafka, name)
	return err == nil && len(m.Topics) == 1 && m.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code
}

func describeChoices(list []undeletion.Topic) string {
	const shown = 20
	var text strings.Builder
	for _, t := range list[max(len(list)-shown, 0):] {
		fmt.Fprintf(&text, "\n  --id=%s  %s, deleted at %s", t.ID, human.Count(t.Partitions, "partition"), t.Deleted.Local().Format(time.DateTime))
	}
	return text.String()
}

// UndeleteOptions are the options of UndeleteTopic.
type UndeleteOptions struct {
	As               string // the name that the topic gets; "" for its own
	AllowWiderAccess bool   // it may get more readers than it had
	ValidateOnly     bool   // nothing is changed
}

// UndeleteTopic brings back a deleted topic.
func (c *Client) UndeleteTopic(ctx context.Context, t undeletion.Topic, o UndeleteOptions) (*undeletion.Undeleted, error) {
	response, err := c.callDeleted(ctx, undeletion.Request{
		Action: undeletion.Undelete, Topic: t.Name, ID: t.ID, As: o.As, AllowWiderAccess: o.AllowWiderAccess, ValidateOnly: o.ValidateOnly,
	})
	if err == nil && response.Undeleted == nil {
		err = errNoDeletedResult
	}
	if err != nil {
		return nil, fmt.Errorf("cannot undelete topic %s: %w", t.Name, err)
	}
	if !o.ValidateOnly {
		c.awaitMetadata(ctx, []string{response.Undeleted.Name}, func(s *clusterState) bool { return len(s.partitions) > 0 })
	}
	return response.Undeleted, nil
}

// PurgeDeletedTopic ends the grace period of a deleted topic. It succeeds if that has ended already, or if the cluster has none.
func (c *Client) PurgeDeletedTopic(ctx context.Context, name string, id uuid.UUID) error {
	_, err := c.callDeleted(ctx, undeletion.Request{Action: undeletion.Purge, Topic: name, ID: id})
	if err != nil && !errors.Is(err, ErrNoUndelete) {
		return fmt.Errorf("topic %s is deleted, but may not be purged: %w\nto purge it, run: gregor topics delete --purge --id=%s %[1]s", name, err, id)
	}
	return nil
}

// withPurgeAdvice adds the commands that purge earlier topics with the names to an error of PinTopics.
func (c *Client) withPurgeAdvice(ctx context.Context, err error, names ...string) error {
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	l, listErr := c.ListDeletedTopics(ctx)
	if listErr != nil {
		return err
	}
	for _, t := range l.Topics {
		if slices.Contains(names, t.Name) {
			err = errors.Join(err, fmt.Errorf("to purge the topic that was deleted at %s, run: gregor topics delete --purge --id=%s %s",
				t.Deleted.Local().Format(time.DateTime), t.ID, t.Name))
		}
	}
	return err
}

// PurgeDelay explains why purged files may stay on the disks for a while, or returns "".
func (c *Client) PurgeDelay(ctx context.Context) string {
	const delay = "the files stay for file.delete.delay.ms or log.segment.delete.delay.ms, a minute by default"
	l, err := c.ListDeletedTopics(ctx)
	switch {
	case errors.Is(err, ErrNoUndelete), err == nil && l.Disabled != "":
		return "this cluster has no grace period that --purge could end, so " + delay
	case err != nil:
		return fmt.Sprintf("cannot tell whether %s: %s", delay, contactFailure(err))
	}
	return ""
}

// checkUnprotected returns the error with which the cluster rejects the deletion of a protected topic.
func checkUnprotected(t *Topic) error {
	if !strings.EqualFold(strings.TrimSpace(t.Configs[undeletion.ProtectionKey]), "true") {
		return nil
	}
	return topicError(t.Name, kerr.PolicyViolation, "it is protected from deletion; to delete it, first remove its config "+undeletion.ProtectionKey)
}
