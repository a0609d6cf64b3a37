package groups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/jopt"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// deleteGroups deletes the groups that have no entry in failures, and adds the new failures to it.
func (c *command) deleteGroups(ctx context.Context, names []string, failures map[string]error) (deleted []string, _ map[string]error) {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return failures[name] != nil })
	groups := c.locate(ctx, names)
	for chunk := range slices.Chunk(located(names, groups), groupsPerRequest) {
		c.deleteChunk(ctx, chunk, groups)
	}
	for _, name := range resultOrder(names) {
		if err := groups[name].err; err != nil {
			failures[name] = err
		} else {
			deleted = append(deleted, name)
		}
	}
	return tool.HashOrder(deleted, tool.StringHash), failures
}

// deletable returns the groups to delete, and an error for each one that is not an empty group of the tool's kind.
// DeleteGroups itself deletes a group of any kind. absent returns the error for a group that is not listed.
func (c *command) deletable(ctx context.Context, absent func(name string) error) (names []string, failures map[string]error, _ error) {
	listed, err := c.listing(ctx, nil, nil)
	if err != nil {
		return nil, nil, err
	}
	states := map[string]string{}
	for _, g := range listed {
		names, states[g.Group] = append(names, g.Group), g.GroupState
	}
	if !c.allGroups.Has() {
		names = distinct(c.group.Values())
	}
	failures = map[string]error{}
	for _, name := range names {
		switch state, ok := states[name]; {
		case !ok:
			failures[name] = absent(name)
		case state == "Dead":
			failures[name] = tool.Throw(illegalState, "%s group '%s' group state is DEAD.", c.kind.types, name)
		case state != "Empty":
			failures[name] = tool.Throw(tool.KafkaErrors+"GroupNotEmptyException", "%s group '%s' is not EMPTY.", c.kind.types, name)
		}
	}
	return names, failures, nil
}

// quoted returns text such as 'a', 'b'.
func quoted(names []string) string {
	return strings.Join(each(names, func(name string) string { return "'" + human.Printable(name) + "'" }), ", ")
}

// printDeletion prints the result of deleteGroups. end follows the list of deleted groups after a partial failure.
func (c *command) printDeletion(deleted, end string, failures map[string]error) {
	if len(failures) == 0 {
		c.env.Println("Deletion of requested " + c.kind.name + " groups (" + deleted + ") was successful.")
		return
	}
	c.printError("Deletion of some " + c.kind.name + " groups failed:")
	c.printFailures("Group", failures)
	if deleted != "" {
		c.env.Println("\nThese " + c.kind.name + " groups were deleted successfully: " + deleted + end)
	}
}

// printFailures prints a line for each group for which a deletion has failed.
func (c *command) printFailures(what string, failures map[string]error) {
	for _, name := range tool.HashOrder(slices.Sorted(maps.Keys(failures)), tool.StringHash) {
		c.env.Println(human.Printable(fmt.Sprintf("* %s '%s' could not be deleted due to: %v", what, name, tool.AsException(failures[name]))))
	}
}

// deleteChunk stores the result of each deletion in its group. A retry omits the groups that have a final result.
func (c *command) deleteChunk(ctx context.Context, names []string, groups map[string]*group) {
	for len(names) > 0 {
		codes, err := tool.Do(ctx, c.client.Call("deleteConsumerGroups"), func(ctx context.Context) (map[string]int16, error) {
			resp, err := (&kmsg.DeleteGroupsRequest{Groups: names}).RequestWith(ctx, c.client.Kafka)
			codes := map[string]int16{}
			for i := 0; resp != nil && i < len(resp.Groups); i++ {
				if g := resp.Groups[i]; kerr.IsRetriable(kerr.ErrorForCode(g.ErrorCode)) {
					err = kerr.ErrorForCode(g.ErrorCode)
				} else if slices.Contains(names, g.Group) {
					codes[g.Group] = g.ErrorCode
				}
			}
			if len(codes) > 0 {
				return codes, nil
			}
			return nil, tool.RetryIfRetriable(cmp.Or[error](err, kerr.UnknownServerError))
		})
		var rest []string
		for _, name := range names {
			code, done := codes[name]
			groups[name].err = cmp.Or(err, tool.ErrorForCode(code, nil))
			if err == nil && !done {
				rest = append(rest, name)
			}
		}
		names = rest
	}
}

func (c *command) deleteGroupOffsets(ctx context.Context) error {
	if c.group.Count() > 1 {
		return jopt.UsageError(severalGroups)
	}
	partitions, topics, err := parseTopics(c.topic.Values())
	if err != nil {
		return err
	}
	results := map[tool.Partition]error{}
	metadata, err := c.client.TopicMetadata(ctx, topics)
	for _, name := range topics {
		if err := cmp.Or(err, tool.ErrorForCode(metadata[name].ErrorCode, nil)); err != nil {
			results[tool.Partition{Topic: name, Number: -1}] = err
		}
		for _, p := range metadata[name].Partitions {
			partitions = append(partitions, tool.Partition{Topic: name, Number: p.Partition})
		}
	}
	c.deleteCommits(ctx, partitions, results)
	return nil
}

// deleteCommits deletes the committed offsets of --group, and prints their results along with the given ones.
func (c *command) deleteCommits(ctx context.Context, partitions []tool.Partition, results map[tool.Partition]error) {
	partitions = tool.HashOrder(distinct(partitions), tool.Partition.Hash)
	codes, failure := c.offsetDelete(ctx, c.group.Value(), partitions)
	first := failure
	for _, p := range partitions {
		results[p] = cmp.Or(failure, tool.ErrorForCode(codes[p], nil))
		first = cmp.Or(first, results[p])
	}
	c.printDeletionSummary(first)

	ordered := slices.SortedFunc(maps.Keys(results), func(a, b tool.Partition) int {
		return cmp.Or(strings.Compare(fmt.Sprint(a.Topic, a.Number), fmt.Sprint(b.Topic, b.Number)), a.Compare(b))
	})
	c.printTable([]column{{title: "TOPIC", width: 15, grows: true}, {title: "PARTITION", width: 10}, {title: "STATUS", width: 15}},
		each(ordered, func(p tool.Partition) []string {
			row := []string{p.Topic, missing, "Successful"}
			if p.Number >= 0 {
				row[1] = fmt.Sprint(p.Number)
			}
			if results[p] != nil {
				row[2] = "Error: " + tool.AsException(results[p]).Error()
			}
			return row
		}))
}

func (c *command) offsetDelete(ctx context.Context, name string, partitions []tool.Partition) (map[tool.Partition]int16, error) {
	if err := c.locate(ctx, []string{name})[name].err; err != nil {
		return nil, err
	}
	byTopic := map[string][]kmsg.OffsetDeleteRequestTopicPartition{}
	for _, p := range partitions {
		byTopic[p.Topic] = append(byTopic[p.Topic], kmsg.OffsetDeleteRequestTopicPartition{Partition: p.Number})
	}
	req := &kmsg.OffsetDeleteRequest{Group: name, Topics: each(topicsOf(partitions), func(topic string) kmsg.OffsetDeleteRequestTopic {
		return kmsg.OffsetDeleteRequestTopic{Topic: topic, Partitions: byTopic[topic]}
	})}
	resp, err := request(ctx, c.client, "offsetDelete", req, func(r *kmsg.OffsetDeleteResponse) []int16 { return []int16{r.ErrorCode} })
	if err != nil {
		return nil, err
	}
	codes := map[tool.Partition]int16{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			codes[tool.Partition{Topic: t.Topic, Number: p.Partition}] = p.ErrorCode
		}
	}
	return codes, tool.ErrorForCode(resp.ErrorCode, nil)
}

func (c *command) printDeletionSummary(first error) {
	if first == nil {
		c.env.Println("Request succeeded for deleting offsets from group " + c.group.Value() + ".")
		return
	}
	switch code := kerr.TypedErrorForCode(cmp.Or(tool.AsException(first).Code, kerr.UnknownServerError.Code)); code {
	case kerr.InvalidGroupID, kerr.GroupIDNotFound, kerr.GroupAuthorizationFailed, kerr.NonEmptyGroup:
		c.printError(tool.Message(tool.ErrorForCode(code.Code, nil)))
	case kerr.GroupSubscribedToTopic, kerr.TopicAuthorizationFailed, kerr.UnknownTopicOrPartition:
		c.printError("Encountered some partition-level error, see the follow-up details.")
	default:
		c.printError("Encountered some unknown error: " + code.Message)
	}
}
