package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/probetopic"
)

// A probeTopicRef identifies a topic that a probe has created. Deleting it by its ID cannot hit a later topic of the same name.
type probeTopicRef struct {
	name string
	id   [16]byte // zero before Kafka 2.8
}

// noTopicID is reserved: neither Kafka nor gregor gives it to a topic.
var noTopicID = [16]byte{0: 0xf8, 15: 1}

var errFenced = errors.New("the broker is fenced")

// create creates a topic whose only replica is on the broker, so that no other broker can delay a write. It waits until the
// broker knows the topic.
func (p *brokerProbe) create(ctx context.Context) error {
	if p.fenced {
		return errFenced
	}
	name := probetopic.Name(p.id, time.Now(), rand.Uint64())
	if err := cmp.Or(checkDeletable(ctx, p.broker, "the probe", name, p.shared.deadline), ctx.Err()); err != nil {
		return err
	}
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, -1, -1
	t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{p.id}}}
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{
		{Name: probetopic.MarkKey, Value: new(probetopic.Mark(name))},
		// The cluster's defaults for these keys could reject the record, or allocate a whole segment.
		{Name: "min.insync.replicas", Value: new("1")},
		{Name: "cleanup.policy", Value: new("delete")},
		{Name: "message.timestamp.type", Value: new("LogAppendTime")},
		{Name: "preallocate", Value: new("false")},
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{t}, millisUntil(p.shared.deadline)
	// An interrupt does not end this request, because only its response shows that there is a topic to delete.
	creating, cancel := context.WithDeadline(context.WithoutCancel(ctx), p.shared.deadline)
	defer cancel()
	resp, err := req.RequestWith(creating, p.broker)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return errIncompleteResponse
	}
	if err := responseError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage); err != nil {
		return err
	}
	p.topic = probeTopicRef{name, resp.Topics[0].TopicID}
	return retryOn(ctx, func() error {
		t, err := describeTopicAccess(ctx, p.broker, name)
		return cmp.Or(err, kerr.ErrorForCode(t.ErrorCode))
	}, kerr.UnknownTopicOrPartition, kerr.LeaderNotAvailable)
}

func millisUntil(deadline time.Time) int32 { return int32(max(time.Until(deadline).Milliseconds(), 1)) }

// describeTopicAccess returns a broker's metadata for a topic, and the operations that the user may do on it. It creates no topic.
func describeTopicAccess(ctx context.Context, broker kmsg.Requestor, name string) (t kmsg.MetadataResponseTopic, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &name}}, true
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return t, err
	}
	if len(resp.Topics) != 1 {
		return t, errIncompleteResponse
	}
	return resp.Topics[0], nil
}

// CheckDeletable returns an error if the cluster is known to refuse the deletion of a topic, which need not exist yet. command
// names the caller in the error.
func (c *Client) CheckDeletable(ctx context.Context, command, name string) error {
	return checkDeletable(ctx, c.kafka, command, name, time.Now().Add(connectTimeout))
}

// checkDeletable returns an error if a command could create a temporary topic but not delete it. Each run would then add a topic.
func checkDeletable(ctx context.Context, broker kmsg.Requestor, command, name string, deadline time.Time) error {
	t, err := describeTopicAccess(ctx, broker, name)
	if err != nil {
		return err
	}
	known := t.AuthorizedOperations != math.MinInt32
	if t.ErrorCode == kerr.TopicAuthorizationFailed.Code || known && t.AuthorizedOperations&(1<<kmsg.ACLOperationDelete) == 0 {
		return withMessage(kerr.TopicAuthorizationFailed, command+" creates no topic that this user may not delete")
	}
	// Only the controller knows its delete.topic.enable, and it checks that key before it looks for the topic.
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.DeleteTopicsRequestTopic{{TopicID: noTopicID}}, millisUntil(deadline)
	resp, err := req.RequestWith(ctx, broker)
	if err == nil && len(resp.Topics) > 0 && resp.Topics[0].ErrorCode == kerr.TopicDeletionDisabled.Code {
		return withMessage(kerr.TopicDeletionDisabled, command+" creates no topic that it cannot delete")
	}
	return err
}

// deleteTopicAndGroup deletes what a successful probe has created. The group's ID contains the topic's random name.
func (p *brokerProbe) deleteTopicAndGroup(ctx context.Context) error {
	deleted := make(chan error, 1)
	go func() { deleted <- p.shared.deleteTopics(ctx, p.broker, p.topic) }()
	var err error
	if p.group != "" {
		err = p.deleteGroup(ctx)
	}
	return cmp.Or(<-deleted, err)
}

// deleteGroup removes the group at once. Without its topic the group has no offsets and expires anyway, so only a missing
// permission is an error.
func (p *brokerProbe) deleteGroup(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeCleanupTime)
	defer cancel()
	resp, err := (&kmsg.DeleteGroupsRequest{Groups: []string{p.group}}).RequestWith(ctx, p.broker)
	if err == nil && len(resp.Groups) > 0 && resp.Groups[0].ErrorCode == kerr.GroupAuthorizationFailed.Code {
		return kerr.GroupAuthorizationFailed
	}
	return nil
}

// deleteTopics deletes topics through one broker. If that fails or is slow, it also tries up to two other brokers.
func (r *probeRun) deleteTopics(ctx context.Context, first kmsg.Requestor, topics ...probeTopicRef) error {
	through := []kmsg.Requestor{first}
	for _, p := range r.probes {
		if len(through) < 3 && p.broker != first && p.connected.Load() && !p.fenced {
			through = append(through, p.broker)
		}
	}
	_, _, err := firstSuccess(ctx, func() {}, len(through), hedgeDelay, func(i int) (struct{}, error) {
		return struct{}{}, deleteProbeTopics(ctx, through[i], topics)
	})
	return err
}

// deleteProbeTopics sends one request. A topic that is already gone is not an error.
func deleteProbeTopics(ctx context.Context, through kmsg.Requestor, topics []probeTopicRef) error {
	req := kmsg.NewPtrDeleteTopicsRequest()
	for _, t := range topics {
		req.TopicNames = append(req.TopicNames, t.name) // before version 6
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{TopicID: t.id})
	}
	resp, err := req.RequestWith(ctx, through)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		if err := responseError(t.ErrorCode, t.ErrorMessage); err != nil && !isAny(err, kerr.UnknownTopicID, kerr.UnknownTopicOrPartition) {
			return err
		}
	}
	return nil
}

// deleteAbandoned deletes the topics of earlier probes that were interrupted, and returns a warning if it cannot.
func (r *probeRun) deleteAbandoned(ctx context.Context, source kmsg.Requestor) (warnings []string) {
	m, err := topicMetadata(ctx, source)
	if err != nil {
		return nil // the health check sends the same request, and reports its failure
	}
	var old []probeTopicRef
	var names []string
	for _, t := range m.Topics {
		if created, ok := probetopic.Created(*t.Topic); ok && time.Since(created) > probetopic.Lifetime && len(old) < resourcesPerRequest {
			old, names = append(old, probeTopicRef{*t.Topic, t.TopicID}), append(names, *t.Topic)
		}
	}
	marked, err := markedTopics(ctx, source, names)
	if old = slices.DeleteFunc(old, func(t probeTopicRef) bool { return !marked[t.name] }); len(old) > 0 {
		err = cmp.Or(r.deleteTopics(ctx, source, old...), err)
	}
	if err != nil {
		return []string{fmt.Sprintf("cannot check or delete the topics %s* that earlier probes may have left: %s", probetopic.Prefix, r.describeError(err))}
	}
	return nil
}

// markedTopics returns those of the topics that have a probe's mark or no longer exist. If it cannot check some topics, it
// omits them and also returns an error.
func markedTopics(ctx context.Context, from kmsg.Requestor, names []string) (marked map[string]bool, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{probetopic.MarkKey},
		})
	}
	resp, err := req.RequestWith(ctx, from)
	if err != nil {
		return nil, err
	}
	marked = map[string]bool{}
	for _, r := range resp.Resources {
		switch failure := responseError(r.ErrorCode, r.ErrorMessage); {
		case errors.Is(failure, kerr.UnknownTopicOrPartition):
			marked[r.ResourceName] = true
		case failure != nil:
			err = failure
		}
		for _, c := range r.Configs {
			if c.Name == probetopic.MarkKey && c.Value != nil && probetopic.Marked(r.ResourceName, *c.Value) {
				marked[r.ResourceName] = true
			}
		}
	}
	return marked, err
}

// hideProbeTopics removes the topics that are named like those of probes from s. They hold no data and are deleted soon, so
// health checks do not report them. It sends no request, unlike dropProbeTopics.
func (s *clusterState) hideProbeTopics() {
	s.partitions = slices.DeleteFunc(s.partitions, func(p kadm.PartitionDetail) bool { return probetopic.Named(p.Topic) })
}

// dropProbeTopics removes the topics of probes from s, so that no plan moves them or waits for them. A topic stays unless it has
// the mark, because a drain must not leave a user's topic behind.
func (s *clusterState) dropProbeTopics(ctx context.Context, from kmsg.Requestor) {
	var names []string
	for _, p := range s.partitions {
		if p.Partition == 0 && probetopic.Named(p.Topic) {
			names = append(names, p.Topic)
		}
	}
	marked, _ := markedTopics(ctx, from, names)
	s.partitions = slices.DeleteFunc(s.partitions, func(p kadm.PartitionDetail) bool { return marked[p.Topic] })
}
