package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A destructive operation resolves names to topic IDs once, before the user confirms it. Its requests carry the IDs where the protocol
// allows that. Otherwise the client compares them before each attempt, and does not let franz-go resend the request.

// topicIDs has the IDs of topics by name. An ID is zero if the cluster has none or does not reveal it.
type topicIDs map[string]uuid.UUID

func replacedError(name string) error {
	return topicError(name, kerr.UnknownTopicID, "it was deleted and recreated after the command began; the new topic is unchanged")
}

// PinTopics returns the names and IDs of topics, sorted by name. The error names those that do not exist. A topic that the user may
// not describe has no ID, and is no error, because Delete on the cluster is enough to delete it.
func (c *Client) PinTopics(ctx context.Context, names ...string) (list []TopicOutline, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	m, err := topicMetadata(ctx, c.kafka, names...)
	if err != nil {
		return nil, err
	}
	for _, t := range m.Topics {
		if failure := topicFailure(&t); NotFound(failure) {
			err = errors.Join(err, failure)
		} else {
			list = append(list, TopicOutline{Name: *t.Topic, ID: t.TopicID})
		}
	}
	return list, err
}

// WithPinnedTopics returns a view of c whose DeleteOffsets uses the result of an earlier PinTopics, unless that is nil.
func (c *Client) WithPinnedTopics(topics []TopicOutline) *Client {
	view := *c
	view.topics = topics
	return &view
}

// CheckSameTopics returns an error if one of the topics has been deleted or recreated.
func (c *Client) CheckSameTopics(ctx context.Context, topics ...TopicOutline) error {
	return c.checkIDs(ctx, idsOf(topics))
}

func idsOf(topics []TopicOutline) topicIDs {
	ids := topicIDs{}
	for _, t := range topics {
		ids[t.Name] = t.ID
	}
	return ids
}

// only returns the IDs of the named topics.
func (ids topicIDs) only(names []string) topicIDs {
	part := topicIDs{}
	for _, name := range names {
		part[name] = ids[name]
	}
	return part
}

// known returns the names of the topics whose IDs can be compared.
func (ids topicIDs) known() []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(ids)), func(name string) bool { return ids[name].IsZero() })
}

func (c *Client) checkIDs(ctx context.Context, ids topicIDs) error {
	_, err := c.sameTopics(ctx, ids, ids.known())
	return err
}

// retryPinned repeats send for a while if it gets no response, and compares the IDs before each attempt. send must not retry.
func (c *Client) retryPinned(ctx context.Context, ids topicIDs, send func() error) error {
	for began := time.Now(); ; {
		if err := c.checkIDs(ctx, ids); err != nil {
			return err
		}
		err := send()
		if !isTransient(err) || time.Since(began) > changeRetryMax || backoff.Sleep(ctx, coordinatorBackoff) != nil {
			return err
		}
	}
}

// A pinnedController sends requests about topics to the controller, unless one of the topics has been replaced.
type pinnedController struct {
	client *Client
	ids    topicIDs
}

// Request implements kmsg.Requestor. Without any known ID, it leaves the routing and the retries to franz-go.
func (p pinnedController) Request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	kafka := p.client.kafka
	if len(p.ids.known()) == 0 {
		return kafka.Request(ctx, req)
	}
	err = p.client.retryPinned(ctx, p.ids, func() error {
		m, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, kafka)
		if err != nil {
			return err
		}
		if m.ControllerID < 0 {
			return kerr.NotController
		}
		resp, err = kafka.Broker(int(m.ControllerID)).Request(ctx, req)
		return err
	})
	return resp, err
}

// sameTopics returns the current state of the named topics, or an error if one of them no longer has its planned ID.
func (c *Client) sameTopics(ctx context.Context, planned topicIDs, names []string) (*clusterState, error) {
	if len(names) == 0 {
		return new(clusterState), nil
	}
	s, err := c.selectPartitions(ctx, wholeTopics(names))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if id := planned[name]; !id.IsZero() && id != s.topicIDs[name] {
			return nil, replacedError(name)
		}
	}
	return s, nil
}
