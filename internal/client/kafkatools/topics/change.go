package topics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

func (c *command) createTopic(ctx context.Context) error {
	assignment, err := parseAssignment(c.assignment.Value())
	if err != nil {
		return err
	}
	settings, err := parseSettings(c.config.Values())
	if err != nil {
		return err
	}
	t := kmsg.CreateTopicsRequestTopic{Topic: c.topic.Value(), NumPartitions: -1, ReplicationFactor: -1}
	if strings.ContainsAny(t.Topic, "._") {
		fmt.Fprintln(c.out, "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. "+
			"To avoid issues it is best to use either, but not both.")
	}
	n := c.replicationFactor.Int()
	if c.replicationFactor.Has() {
		if n < 1 || n > math.MaxInt16 {
			return tool.IllegalArgument("The replication factor must be between 1 and 32767 inclusive")
		}
		t.ReplicationFactor = int16(n)
	}
	if c.partitions.Has() {
		if t.NumPartitions = c.partitions.Int(); t.NumPartitions < 1 {
			return tool.IllegalArgument("The partitions must be greater than 0")
		}
	}
	if t.Topic == "" {
		return tool.ErrorForCode(kerr.InvalidTopicException.Code, new("The given topic name '' cannot be represented in a request."))
	}
	for partition, replicas := range assignment {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition), Replicas: replicas})
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(settings[name])})
	}
	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}, TimeoutMillis: c.client.TimeoutMillis()}
	resp, err := req.RequestWith(ctx, c.client.Call("createTopics"))
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return fmt.Errorf("the response has %d topics instead of one", len(resp.Topics))
	}
	err = tool.ErrorForCode(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
	if err == nil {
		fmt.Fprintf(c.out, "Created topic %s.\n", t.Topic)
	} else if errors.Is(err, kerr.TopicAlreadyExists) && c.ifNotExists.Has() {
		return nil
	}
	return err
}

// parseAssignment reads the replicas of each partition from a text such as 1:2,2:3.
func parseAssignment(text string) (assignment [][]int32, _ error) {
	if text == "" {
		return nil, nil
	}
	for partition, list := range tool.Split(text, ",") {
		var replicas, repeated []int32
		for _, field := range tool.Split(list, ":") {
			id, err := tool.ParseInt(strings.TrimSpace(field))
			if err != nil {
				return nil, err
			}
			if slices.Contains(replicas, id) && !slices.Contains(repeated, id) {
				repeated = append(repeated, id)
			}
			replicas = append(replicas, id)
		}
		if len(repeated) > 0 {
			return nil, tool.Throw("org.apache.kafka.tools.AdminCommandFailedException",
				"Partition replica lists may not contain duplicate entries: %s", tool.Join(tool.HashOrder(repeated, tool.IntHash), ","))
		}
		if assignment = append(assignment, replicas); len(replicas) != len(assignment[0]) {
			return nil, tool.Throw("org.apache.kafka.tools.AdminOperationException",
				"Partition %d has different replication factor: %s", partition, tool.List(replicas))
		}
	}
	return assignment, nil
}

func (c *command) addPartitions(ctx context.Context) error {
	assignment, err := parseAssignment(c.assignment.Value())
	if err != nil {
		return err
	}
	topics, err := c.existing(ctx)
	if err != nil || len(topics) == 0 {
		return err
	}
	req := &kmsg.CreatePartitionsRequest{TimeoutMillis: c.client.TimeoutMillis()}
	for _, t := range topics {
		grown := kmsg.CreatePartitionsRequestTopic{Topic: *t.Topic, Count: c.partitions.Int()}
		if assignment != nil {
			// The assignment starts at partition 0. If it has nothing for the new partitions, the controller rejects
			// the empty list.
			grown.Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{}
			for _, replicas := range assignment[min(len(t.Partitions), len(assignment)):] {
				grown.Assignment = append(grown.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: replicas})
			}
		}
		req.Topics = append(req.Topics, grown)
	}
	resp, err := req.RequestWith(ctx, c.client.Call("createPartitions"))
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		err = cmp.Or(err, tool.ErrorForCode(t.ErrorCode, t.ErrorMessage))
	}
	return err
}

func (c *command) deleteTopics(ctx context.Context) error {
	topics, err := c.existing(ctx)
	if err != nil || len(topics) == 0 {
		return err
	}
	call := c.client.Call("deleteTopics")
	req := &kmsg.DeleteTopicsRequest{TimeoutMillis: c.client.TimeoutMillis(), TopicNames: names(topics)}
	for _, t := range topics {
		ref := kmsg.DeleteTopicsRequestTopic{TopicID: t.TopicID} // so that a retry cannot delete a recreated topic
		if t.TopicID == [16]byte{} {
			ref.Topic, call = t.Topic, call.Once()
		}
		req.Topics = append(req.Topics, ref)
	}
	resp, err := req.RequestWith(ctx, call)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		err = cmp.Or(err, tool.ErrorForCode(t.ErrorCode, t.ErrorMessage))
	}
	return err
}
