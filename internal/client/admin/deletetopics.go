package admin

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A TopicDeletion has the topics that a command deletes.
type TopicDeletion struct {
	topics  []TopicOutline
	missing error // about the names that no topic had
	purge   bool
}

// PlanTopicDeletion pins the topics that have the names now. With purge, their deletion skips the grace period. Earlier deleted topics
// with these names are left alone, so repeating the command cannot purge one of those.
func (c *Client) PlanTopicDeletion(ctx context.Context, purge bool, names ...string) (TopicDeletion, error) {
	topics, err := c.PinTopics(ctx, names...)
	if err != nil && !NotFound(err) {
		return TopicDeletion{}, err
	}
	if purge {
		err = c.withPurgeAdvice(ctx, err, slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return slices.ContainsFunc(topics, func(t TopicOutline) bool { return t.Name == name })
		})...)
	}
	return TopicDeletion{topics, err, purge}, nil
}

// Topics returns the topics that the plan deletes, and the error about the names that no topic had.
func (d TopicDeletion) Topics() ([]TopicOutline, error) { return d.topics, d.missing }

// DeleteTopics deletes the topics that have the names now, and returns the sorted names of those it deleted.
func (c *Client) DeleteTopics(ctx context.Context, names ...string) ([]string, error) {
	plan, err := c.PlanTopicDeletion(ctx, false, names...)
	if err != nil {
		return nil, err
	}
	return c.ApplyTopicDeletion(ctx, plan)
}

// DeleteOutlinedTopic deletes a topic, but not a newer one of the same name.
func (c *Client) DeleteOutlinedTopic(ctx context.Context, t TopicOutline) error {
	_, err := c.ApplyTopicDeletion(ctx, TopicDeletion{topics: []TopicOutline{t}})
	return err
}

// ApplyTopicDeletion returns the sorted names of the topics that it deleted.
func (c *Client) ApplyTopicDeletion(ctx context.Context, plan TopicDeletion) (deleted []string, _ error) {
	results, err := c.requestDeletion(ctx, plan.topics)
	errs := []error{plan.missing, err}
	for _, r := range results {
		err := responseError(r.ErrorCode, r.ErrorMessage)
		if errors.Is(err, kerr.UnknownTopicID) { // an earlier attempt may have lost its response
			err = c.checkGone(ctx, *r.Topic, r.TopicID)
		} else if err != nil {
			err = topicError(*r.Topic, err, "")
		}
		if err == nil {
			deleted = append(deleted, *r.Topic)
		}
		if err == nil && plan.purge {
			err = c.PurgeDeletedTopic(ctx, *r.Topic, r.TopicID)
		}
		errs = append(errs, err)
	}
	c.awaitMetadata(ctx, deleted[:min(len(deleted), 1)], func(s *clusterState) bool { return len(s.partitions) == 0 })
	return deleted, errors.Join(errs...)
}

// checkGone returns an error if another topic has taken the name of a deleted one.
func (c *Client) checkGone(ctx context.Context, name string, id uuid.UUID) error {
	now, err := c.PinTopics(ctx, name)
	switch {
	case NotFound(err):
		return nil
	case err == nil && !slices.Contains(now, TopicOutline{Name: name, ID: id}):
		return replacedError(name)
	}
	return cmp.Or(err, topicError(name, kerr.UnknownTopicOrPartition, "it is already deleted, but a broker still lists it; repeat the command if it was recreated"))
}

// requestDeletion returns the results sorted by name. If a topic has no ID, the request is not retried.
func (c *Client) requestDeletion(ctx context.Context, topics []TopicOutline) ([]kmsg.DeleteTopicsResponseTopic, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	req, names := kmsg.NewPtrDeleteTopicsRequest(), map[uuid.UUID]string{}
	req.TimeoutMillis = cmp.Or(int32(min(c.timeout.Milliseconds(), math.MaxInt32)), req.TimeoutMillis)
	for _, t := range topics {
		ref := kmsg.DeleteTopicsRequestTopic{TopicID: t.ID}
		if t.ID.IsZero() {
			ref.Topic = &t.Name
		}
		req.TopicNames = append(req.TopicNames, t.Name) // for versions before 6, which have no IDs
		req.Topics, names[t.ID] = append(req.Topics, ref), t.Name
	}
	var to kmsg.Requestor = c.kafka
	if name, byName := names[uuid.Zero]; byName {
		m, err := topicMetadata(ctx, c.kafka, name)
		if err != nil {
			return nil, err
		}
		to = c.kafka.Broker(int(m.ControllerID))
	}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	for i, r := range resp.Topics {
		resp.Topics[i].Topic = cmp.Or(r.Topic, new(names[r.TopicID]))
	}
	slices.SortFunc(resp.Topics, func(a, b kmsg.DeleteTopicsResponseTopic) int { return cmp.Compare(*a.Topic, *b.Topic) })
	return resp.Topics, nil
}
