package admin

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/uuid"
)

// A destructive operation resolves names to topic IDs once, before the user confirms it. Its requests carry the IDs where the protocol
// allows that. Otherwise the client compares them just before it sends a request.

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

// CheckSameTopics returns an error if one of the topics has been deleted or recreated.
func (c *Client) CheckSameTopics(ctx context.Context, topics ...TopicOutline) error {
	ids := topicIDs{}
	for _, t := range topics {
		ids[t.Name] = t.ID
	}
	_, err := c.sameTopics(ctx, ids, slices.Collect(maps.Keys(ids)))
	return err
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
