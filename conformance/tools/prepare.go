package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/groups/groupstest"
)

func (d *side) client(opts ...kgo.Opt) (*kgo.Client, error) {
	backoff := kgo.RetryBackoffFn(func(int) time.Duration { return 25 * time.Millisecond })
	return kgo.NewClient(append(opts, kgo.SeedBrokers(d.liveNodes()...), backoff, kgo.RequestRetries(1000), kgo.MetadataMinAge(25*time.Millisecond))...)
}

// createTopic creates a topic and waits until every node knows its leaders.
func (d *side) createTopic(ctx context.Context, name, layout string, configs []string) error {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	if n, err := strconv.ParseInt(layout, 10, 32); err == nil {
		t.NumPartitions = int32(n)
	} else {
		for i, list := range strings.Split(layout, ",") {
			a := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i)}
			for replica := range strings.SplitSeq(list, ":") {
				id, err := strconv.ParseInt(replica, 10, 32)
				if err != nil {
					return fmt.Errorf("assignment %s: %w", layout, err)
				}
				a.Replicas = append(a.Replicas, int32(id))
			}
			t.ReplicaAssignment = append(t.ReplicaAssignment, a)
		}
	}
	for key, value := range settings(configs) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	client, err := d.client()
	if err != nil {
		return err
	}
	defer client.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); err != nil {
		return err
	}
	return d.awaitMetadata(ctx, func(m *kmsg.MetadataResponse) bool {
		return slices.ContainsFunc(m.Topics, func(t kmsg.MetadataResponseTopic) bool {
			return *t.Topic == name && !slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
		})
	})
}

// produce writes each line as a batch of its own, so that both sides have the same batches.
func (d *side) produce(ctx context.Context, topic string, options map[string]string, lines string) error {
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression())}
	id, end := options["transaction"], options["end"]
	switch {
	case len(options) == 0:
	case len(options) == 2 && id != "" && (end == "commit" || end == "abort" || end == "open"):
		opts = append(opts, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	default:
		return errors.New("want no settings, or transaction=ID and end=commit|abort|open")
	}
	client, err := d.client(opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	if id != "" {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
	}
	for line := range strings.Lines(lines) {
		r, err := parseRecord(strings.TrimSuffix(line, "\n"))
		if err != nil {
			return err
		}
		r.Topic = topic
		if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
	}
	if id == "" || end == "open" {
		return nil
	}
	return client.EndTransaction(ctx, end == "commit")
}

func parseRecord(line string) (*kgo.Record, error) {
	words, err := splitWords(line, nil)
	if err != nil || len(words) < 4 {
		return nil, fmt.Errorf("record %q: want PARTITION TIMESTAMP KEY VALUE [HEADER=VALUE...]", line)
	}
	nullable := func(word string) []byte {
		if word == "null" {
			return nil
		}
		return []byte(word)
	}
	partition, err1 := strconv.ParseInt(words[0], 10, 32)
	timestamp, err2 := strconv.ParseInt(words[1], 10, 64)
	r := &kgo.Record{Partition: int32(partition), Timestamp: time.UnixMilli(timestamp), Key: nullable(words[2]), Value: nullable(words[3])}
	for _, header := range words[4:] {
		key, value, _ := strings.Cut(header, "=")
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: nullable(value)})
	}
	return r, errors.Join(err1, err2)
}

func (d *side) commit(ctx context.Context, group string, words []string) error {
	var offsets kadm.Offsets
	for _, word := range words {
		o := kadm.Offset{LeaderEpoch: -1}
		topic, position, _ := strings.Cut(word, ":")
		if _, err := fmt.Sscanf(position, "%d=%d", &o.Partition, &o.At); err != nil {
			return fmt.Errorf("offset %q: want TOPIC:PARTITION=OFFSET", word)
		}
		o.Topic = topic
		offsets.Add(o)
	}
	client, err := d.client()
	if err != nil {
		return err
	}
	defer client.Close()
	return kadm.NewClient(client).CommitAllOffsets(ctx, group, offsets)
}

// controlStreams adds or removes the member of a streams group. The cluster must have one node.
func (d *side) controlStreams(ctx context.Context, words []string) error {
	client, err := d.client()
	if err != nil {
		return err
	}
	defer client.Close()
	switch {
	case words[0] == "join" && len(words) == 3:
		return groupstest.Join(ctx, client.SeedBrokers()[0], words[1], words[2])
	case words[0] == "leave" && len(words) == 2:
		return groupstest.Leave(ctx, client.SeedBrokers()[0], words[1])
	}
	return errors.New("want join GROUP TOPIC, or leave GROUP")
}
