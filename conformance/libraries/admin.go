//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/conformance/diskcluster"
)

// withClient calls f with a new client until it succeeds. No attempt has the metadata or the connections of an earlier one.
func (r *run) withClient(f func(context.Context, *kgo.Client) error, options ...kgo.Opt) error {
	return diskcluster.Await(startupPatience, func() error {
		client, err := kgo.NewClient(append(options, kgo.SeedBrokers(r.cluster.Addresses()...))...)
		if err != nil {
			return err
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		defer cancel()
		return f(ctx, client)
	})
}

// command runs one of gregor's commands against the cluster.
func (r *run) command(args ...string) error {
	return diskcluster.Command(r.gregor, append(args, "--broker", r.cluster[0].Address)...)
}

// replicas returns the assignment of a partition. The events happen to node 3.
func (e event) replicas(kind string, partition int32) []int32 {
	all := [partitions][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}[partition]
	if e.toFollower && all[0] == 3 {
		all = []int32{1, 3, 2}
	}
	if kind == single {
		return all[:1]
	}
	return all
}

func (e event) topicKinds() []string {
	if e.fillsMemory {
		return []string{plain, single, transactions, newTransactions}
	}
	return []string{plain, single, transactions}
}

func (r *run) createTopics() error {
	request := kmsg.NewPtrCreateTopicsRequest()
	for _, kind := range r.event.topicKinds() {
		for _, name := range topicsOf(kind) {
			topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
			for p := range int32(partitions) {
				assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: r.event.replicas(kind, p)}
				topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
			}
			request.Topics = append(request.Topics, topic)
		}
	}
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, topic := range response.Topics {
			if err := kerr.ErrorForCode(topic.ErrorCode); err != nil && err != kerr.TopicAlreadyExists {
				return fmt.Errorf("creating %s: %w", topic.Topic, err)
			}
		}
		return nil
	})
}

// createInternalTopics keeps the first start of the coordinators, which is not an event of this suite, out of the findings.
func (r *run) createInternalTopics() error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		return errors.Join(admin.FindGroupCoordinators(ctx, "any").Error(), admin.FindTxnCoordinators(ctx, "any").Error())
	})
}

func (r *run) deleteTopics() error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		responses, err := kadm.NewClient(client).DeleteTopics(ctx, allTopics...)
		for _, response := range responses {
			if response.Err != kerr.UnknownTopicOrPartition {
				err = errors.Join(err, response.Err)
			}
		}
		return err
	})
}

// setSegmentMs makes the next write start a new segment if the active one is older than that.
func (r *run) setSegmentMs(ms string) error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		return alterTopics(ctx, client, "segment.ms", ms, allTopics)
	})
}

func alterTopics(ctx context.Context, client *kgo.Client, key, value string, topics []string) error {
	responses, err := kadm.NewClient(client).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, topics...)
	for _, response := range responses {
		err = errors.Join(err, response.Err)
	}
	return err
}

// awaitReplicas waits until each node sees three brokers, no reassignment, and every replica in sync.
func (r *run) awaitReplicas() error {
	return r.awaitPartitions(func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader >= 0 && len(p.ISR) == len(p.Replicas)
	})
}

// awaitTopics waits until each node has all topics. A consumer of kafka-python that subscribes earlier may wait for minutes.
func (r *run) awaitTopics() error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		for _, seed := range client.SeedBrokers() {
			metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, seed)
			if err != nil {
				return err
			}
			for _, name := range r.topics {
				if !slices.ContainsFunc(metadata.Topics, func(t kmsg.MetadataResponseTopic) bool { return *t.Topic == name }) {
					return fmt.Errorf("a node lacks the topic %s", name)
				}
			}
		}
		return nil
	})
}

func (r *run) awaitPartitions(ready func(kmsg.MetadataResponseTopicPartition) bool) error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		for _, seed := range client.SeedBrokers() {
			metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, seed)
			if err != nil {
				return err
			}
			if len(metadata.Brokers) < len(r.cluster) {
				return fmt.Errorf("%d brokers are unfenced", len(metadata.Brokers))
			}
			for _, topic := range metadata.Topics {
				for _, p := range topic.Partitions {
					if !ready(p) {
						return fmt.Errorf("%s-%d has the leader %d, the replicas %v and the ISR %v", *topic.Topic, p.Partition, p.Leader, p.Replicas, p.ISR)
					}
				}
			}
		}
		return nil
	})
}

// electPreferredLeaders does what the controller does every five minutes.
func (r *run) electPreferredLeaders() error {
	if err := r.awaitReplicas(); err != nil {
		return err
	}
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		topics, err := admin.ListTopicsWithInternal(ctx)
		if err != nil {
			return err
		}
		misplaced := kadm.TopicsSet{}
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader != p.Replicas[0] {
				misplaced.Add(p.Topic, p.Partition)
			}
		})
		if len(misplaced) == 0 {
			return nil
		}
		_, err = admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, misplaced)
		return errors.Join(err, fmt.Errorf("%d topics lack their preferred leaders", len(misplaced)))
	})
}

// reassign gives each partition the replicas that target returns, and waits until it has them.
func (r *run) reassign(target func(kind string, partition int32) []int32) error {
	var request kadm.AlterPartitionAssignmentsReq
	for _, kind := range []string{plain, single, transactions} {
		for _, topic := range topicsOf(kind) {
			for p := range int32(partitions) {
				request.Assign(topic, p, target(kind, p))
			}
		}
	}
	return r.assign(request)
}

// assign moves all partitions of some topics, and waits until they have their new replicas.
func (r *run) assign(request kadm.AlterPartitionAssignmentsReq) error {
	return r.withClient(func(ctx context.Context, client *kgo.Client) error {
		admin := kadm.NewClient(client)
		responses, err := admin.AlterPartitionAssignments(ctx, request)
		if err := errors.Join(err, responses.Error()); err != nil {
			return err
		}
		topics, err := admin.ListTopicsWithInternal(ctx, slices.Collect(maps.Keys(request))...)
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if !slices.Equal(p.Replicas, request[p.Topic][p.Partition]) {
				err = fmt.Errorf("%s-%d has the replicas %v", p.Topic, p.Partition, p.Replicas)
			}
		})
		return err
	})
}

// readLogs reads the committed records from the leaders. It follows the offsets of the batches, so it does not depend on how
// a consumer passes over a gap.
func (r *run) readLogs() (all logs, err error) {
	err = r.withClient(func(ctx context.Context, client *kgo.Client) error {
		topics, err := kadm.NewClient(client).ListTopics(ctx, r.topics...)
		if err := errors.Join(err, topics.Error()); err != nil {
			return err
		}
		all = logs{}
		for name, topic := range topics {
			var records [partitions][]record
			for _, p := range topic.Partitions {
				if records[p.Partition], err = readPartition(ctx, client.Broker(int(p.Leader)), topic, p.Partition); err != nil {
					return fmt.Errorf("reading %s-%d: %w", name, p.Partition, err)
				}
			}
			all[name] = records
		}
		return nil
	})
	return all, err
}

func readPartition(ctx context.Context, leader *kgo.Broker, topic kadm.TopicDetail, index int32) (records []record, err error) {
	for offset := int64(0); ; {
		wanted := kmsg.NewFetchRequestTopicPartition()
		wanted.Partition = index
		wanted.FetchOffset = offset
		wanted.PartitionMaxBytes = 1 << 20
		request := kmsg.NewPtrFetchRequest()
		request.IsolationLevel = 1
		request.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
		response, err := request.RequestWith(ctx, leader)
		if err != nil {
			return nil, err
		}
		if len(response.Topics) == 0 {
			return nil, fmt.Errorf("the response is empty, with the error code %d", response.ErrorCode)
		}
		options := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: topic.Topic, Partition: index}
		fetched, next := kgo.ProcessFetchPartition(options, &response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil || next == offset {
			return records, fetched.Err
		}
		for _, r := range fetched.Records {
			records = append(records, record{topic.Topic, index, r.Offset, string(r.Value)})
		}
		offset = next
	}
}
