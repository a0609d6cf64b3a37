package schemas

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// OfTopic returns the latest schema of a topic's "key" or "value", or nil if there is none. Like the serializers by
// default, it considers only TOPIC-key or TOPIC-value in the default context. A subject that is named after a record
// type does not say which part it describes.
func (c *Client) OfTopic(ctx context.Context, topic, part string) (*Schema, error) {
	s, err := c.Version(ctx, schema.SubjectOf(topic, part), Latest)
	if IsNotFound(err) {
		return nil, nil
	}
	return s, err
}
