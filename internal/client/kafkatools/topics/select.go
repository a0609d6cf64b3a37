package topics

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func (c *command) listTopics(ctx context.Context) error {
	metadata, err := c.client.AllTopics(ctx)
	if err != nil {
		return err
	}
	topics, err := c.matching(metadata)
	if err == nil {
		fmt.Fprintln(c.out, strings.Join(names(topics), "\n"))
	}
	return err
}

// existing returns the topics that --topic selects, sorted by name. No match is an error without --if-exists.
func (c *command) existing(ctx context.Context) ([]kmsg.MetadataResponseTopic, error) {
	metadata, err := c.client.AllTopics(ctx)
	if err != nil {
		return nil, err
	}
	return c.byName(metadata)
}

func (c *command) byName(metadata *kmsg.MetadataResponse) ([]kmsg.MetadataResponseTopic, error) {
	topics, err := c.matching(metadata)
	if err == nil && len(topics) == 0 && c.topic.Value() != "" && !c.ifExists.Has() {
		err = tool.IllegalArgument("Topic '%s' does not exist as expected", c.topic.Value())
	}
	return topics, err
}

func (c *command) byID(metadata *kmsg.MetadataResponse, id [16]byte) ([]kmsg.MetadataResponseTopic, error) {
	topics := c.filter(metadata, func(t *kmsg.MetadataResponseTopic) bool { return t.TopicID == id })
	if len(topics) == 0 && !c.ifExists.Has() {
		return nil, tool.IllegalArgument("TopicId '%s' does not exist as expected", tool.UUID(id))
	}
	return topics, nil
}

func (c *command) matching(metadata *kmsg.MetadataResponse) ([]kmsg.MetadataResponseTopic, error) {
	if !c.topic.Has() {
		return c.filter(metadata, func(*kmsg.MetadataResponseTopic) bool { return true }), nil
	}
	pattern, err := tool.TopicFilter(c.topic.Value())
	if err != nil {
		return nil, err
	}
	return c.filter(metadata, func(t *kmsg.MetadataResponseTopic) bool { return pattern.MatchString(*t.Topic) }), nil
}

// filter applies --exclude-internal and keep, and sorts by name.
func (c *command) filter(metadata *kmsg.MetadataResponse, keep func(*kmsg.MetadataResponseTopic) bool) (topics []kmsg.MetadataResponseTopic) {
	for _, t := range metadata.Topics {
		if t.Topic == nil || c.excludeInternal.Has() && (t.IsInternal || topic.IsInternal(*t.Topic)) {
			continue
		}
		if keep(&t) {
			topics = append(topics, t)
		}
	}
	slices.SortFunc(topics, func(a, b kmsg.MetadataResponseTopic) int { return strings.Compare(*a.Topic, *b.Topic) })
	return topics
}

func names(topics []kmsg.MetadataResponseTopic) []string {
	list := make([]string, len(topics))
	for i, t := range topics {
		list[i] = *t.Topic
	}
	return list
}

// parseID is Kafka's Uuid.fromString.
func parseID(text string) (id [16]byte, _ error) {
	if len(text) > 24 {
		return id, tool.IllegalArgument("Input string with prefix `%s` is too long to be decoded as a base64 UUID", text[:24])
	}
	unpadded := strings.TrimRight(text, "=")
	data, err := base64.RawURLEncoding.DecodeString(unpadded)
	if err != nil {
		const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
		if rest := strings.TrimLeft(unpadded, alphabet); rest != "" {
			return id, tool.IllegalArgument("Illegal base64 character %x", rest[0])
		}
		return id, tool.IllegalArgument("Last unit does not have enough valid bits")
	}
	if len(data) != len(id) {
		return id, tool.IllegalArgument("Input string `%s` decoded as %d bytes, which is not equal to the expected 16 bytes of a base64-encoded UUID", text, len(data))
	}
	return [16]byte(data), nil
}
