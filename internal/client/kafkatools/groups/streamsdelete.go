package groups

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

func (c *command) deleteStreamsGroups(ctx context.Context) error {
	names, failures, err := c.deletable(ctx, func(name string) error {
		return tool.IllegalArgument("Group '%s' does not exist or is not a streams group.", name)
	})
	if err != nil {
		return callFailed(err)
	}
	internal := map[string][]string{}
	if c.allInternalTopics.Has() {
		empty := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return failures[name] != nil })
		groups := c.describeAllStreams(ctx, empty)
		for _, name := range tool.HashOrder(empty, tool.StringHash) {
			if err := groups[name].err; err != nil {
				// Kafka deletes the group anyway, and with it the only record of its internal topics.
				c.printFailure("Retrieving internal topics", tool.Execution(err))
				failures[name] = err
			} else {
				internal[name] = c.internalTopics(groups[name])
			}
		}
	}
	deleted, failures := c.deleteGroups(ctx, names, failures)
	withTopics := slices.DeleteFunc(slices.Clone(deleted), func(name string) bool { return len(internal[name]) == 0 })
	topicFailures := map[string]error{}
	for _, name := range withTopics {
		kept, err := c.deleteTopics(ctx, internal[name])
		for _, topic := range kept {
			c.env.Println("Failed to delete internal topic: " + human.Printable(topic))
			topicFailures[name] = err
		}
	}
	list := quoted(deleted)
	if len(failures) == 0 {
		list = cmp.Or(list, "''")
	}
	c.printDeletion(list, ".", failures)
	switch {
	case len(topicFailures) > 0:
		c.env.Println("Deletion of some associated internal topics failed:")
		c.printFailures("Internal topics of the streams group", topicFailures)
	case len(withTopics) > 0:
		c.env.Println("Deletion of associated internal topics of the streams groups (" + quoted(withTopics) + ") was successful.")
	}
	return nil
}

// deleteAfterReset deletes the internal topics that the command line selects.
func (c *command) deleteAfterReset(ctx context.Context, g *group) {
	topics := distinct(c.internalTopic.Values())
	if c.allInternalTopics.Has() {
		topics = c.internalTopics(g)
	}
	what := "Deleting internal topics for group '" + human.Printable(g.name) + "'"
	if _, err := c.deleteTopics(ctx, topics); errors.Is(err, kerr.UnknownTopicOrPartition) {
		c.printError(what + " failed because the topics do not exist.")
	} else if err != nil {
		c.printFailure(what, tool.Execution(err))
	}
}

// internalTopics returns the repartition and changelog topics of a described group. It omits input topics, which can
// serve as changelogs, and reports and omits topics whose names Kafka Streams would not have generated for the group.
func (c *command) internalTopics(g *group) (topics []string) {
	inputs := map[string]bool{}
	for _, s := range g.streams.Topology.Subtopologies {
		for _, topic := range s.SourceTopics {
			inputs[topic] = true
		}
		topics = slices.Concat(topics, topicNames(s.RepartitionSourceTopics), topicNames(s.StateChangelogTopics))
	}
	generated := regexp.MustCompile(`-(changelog|repartition|subscription-(registration|response)-topic|KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$`)
	return slices.DeleteFunc(distinct(topics), func(topic string) bool {
		foreign := !inputs[topic] && !(strings.HasPrefix(topic, g.name+"-") && generated.MatchString(topic))
		if foreign {
			c.printError(human.Printable("The internal topic '" + topic + "' is not inferred as internal and thus will not be deleted with the group '" + g.name + "'."))
		}
		return foreign || inputs[topic]
	})
}

// deleteTopics returns the topics that it could not delete, and the error of the first one.
func (c *command) deleteTopics(ctx context.Context, topics []string) (kept []string, _ error) {
	if len(topics) == 0 {
		return nil, nil
	}
	req := &kmsg.DeleteTopicsRequest{TimeoutMillis: c.client.TimeoutMillis(), TopicNames: topics,
		Topics: each(topics, func(topic string) kmsg.DeleteTopicsRequestTopic { return kmsg.DeleteTopicsRequestTopic{Topic: &topic} })}
	resp, err := req.RequestWith(ctx, c.client.Call("deleteTopics").Once()) // a retry could delete what the application has recreated
	if err != nil {
		return resultOrder(topics), err
	}
	results := map[string]error{}
	for _, t := range resp.Topics {
		results[orEmpty(t.Topic)] = tool.ErrorForCode(t.ErrorCode, t.ErrorMessage)
	}
	if kept = slices.DeleteFunc(resultOrder(topics), func(topic string) bool { return results[topic] == nil }); len(kept) == 0 {
		return nil, nil
	}
	return kept, results[kept[0]]
}
