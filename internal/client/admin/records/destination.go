package records

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// creationMax is how long a topic may stay unknown after the request to create it. Apache Kafka creates topics in the
// background, and gives the same response whether it will do so or not.
const creationMax = 1500 * time.Millisecond

// A destination is what a producer knows about its topic.
type destination struct {
	partitions int
	created    bool
	online     []int32 // the partitions with a leader; nil if there is none
	sizeMax    int     // max.message.bytes; 0 if the user may not read it
	mayCompact bool    // cleanup.policy includes compact, or the user may not read it
}

// findDestination describes a topic. If the topic does not exist, it lets the broker create it.
func findDestination(ctx context.Context, client *kgo.Client, name string) (d destination, err error) {
	var requested time.Time
	for delay := time.Duration(0); ; delay = min(2*delay+10*time.Millisecond, tick) {
		d, err = describeDestination(ctx, client, name, d.created)
		switch unknown := errors.Is(err, kerr.UnknownTopicOrPartition); {
		case err == nil:
			return d, nil
		case unknown && !d.created:
			d.created, requested = true, time.Now()
		case unknown && time.Since(requested) > creationMax:
			return d, explained{fmt.Sprintf("topic %s does not exist, and the broker did not create it (auto.create.topics.enable, or a topic policy)\n"+
				"To create it, run: gregor topics create %[1]s", name), err}
		case ctx.Err() != nil, !unknown && !admin.Recoverable(err):
			return d, fmt.Errorf("topic %s: %w", name, err)
		}
		_ = backoff.Sleep(ctx, delay)
	}
}

// describeDestination makes one attempt to describe a topic. With create, the broker may create it.
func describeDestination(ctx context.Context, client *kgo.Client, name string, create bool) (destination, error) {
	d := destination{created: create}
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}, AllowAutoTopicCreation: create}
	response, err := request.RequestWith(ctx, client)
	switch {
	case err != nil:
		return d, err
	case len(response.Topics) != 1:
		return d, errors.New("the metadata response does not match the requested topic")
	case response.Topics[0].ErrorCode != 0:
		return d, kerr.ErrorForCode(response.Topics[0].ErrorCode)
	case len(response.Topics[0].Partitions) == 0:
		return d, kerr.LeaderNotAvailable
	}
	d.partitions = len(response.Topics[0].Partitions)
	for _, p := range response.Topics[0].Partitions {
		if p.Leader >= 0 {
			d.online = append(d.online, p.Partition)
		}
	}
	configs, _ := topicConfigs(ctx, client, name, "max.message.bytes", "cleanup.policy") // producing does not need that permission
	d.sizeMax, _ = strconv.Atoi(configs["max.message.bytes"])
	policy, known := configs["cleanup.policy"]
	d.mayCompact = !known || strings.Contains(policy, "compact")
	return d, nil
}

// topicConfigs returns the values of those keys that the broker knows.
func topicConfigs(ctx context.Context, client *kgo.Client, name string, keys ...string) (map[string]string, error) {
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: keys},
	}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	configs := map[string]string{}
	for _, resource := range response.Resources {
		if err := kerr.ErrorForCode(resource.ErrorCode); err != nil {
			return nil, err
		}
		for _, c := range resource.Configs {
			if c.Value != nil {
				configs[c.Name] = *c.Value
			}
		}
	}
	return configs, nil
}

// explainSize adds the size of the record, the limit and the remedy to MESSAGE_TOO_LARGE. It returns other errors
// unchanged.
func (d destination) explainSize(r *kgo.Record, err error) error {
	if !errors.Is(err, kerr.MessageTooLarge) {
		return err
	}
	limit := "the topic's max.message.bytes"
	if d.sizeMax > 0 {
		limit += "=" + strconv.Itoa(d.sizeMax)
	}
	return explained{fmt.Sprintf("MESSAGE_TOO_LARGE: the batch for a record of %d bytes exceeds %s\n"+
		"Use --compression, or raise the limit: gregor topics alter %s --config max.message.bytes=%d", size(r), limit, r.Topic, size(r)+batchOverhead(r)), err}
}

func noPartitionError(name string, partition int32, count int) error {
	return fmt.Errorf("topic %s has no partition %d: it has %s, numbered from 0", name, partition, human.Count(count, "partition"))
}

// An explained error replaces the generic description of an error code.
type explained struct {
	text string
	code error
}

func (e explained) Error() string { return e.text }
func (e explained) Unwrap() error { return e.code }
