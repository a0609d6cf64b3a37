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

const requestTimeout = 15 * time.Second

// withClient calls f with a new client, which has neither connections nor metadata from before the power loss.
func (r *run) withClient(f func(context.Context, *kgo.Client) error, opts ...kgo.Opt) error {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(r.cluster.Addresses()...), kgo.MetadataMinAge(250*time.Millisecond))...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	return f(ctx, client)
}

// retry calls f with new clients until it succeeds.
func (r *run) retry(f func(context.Context, *kgo.Client) error, opts ...kgo.Opt) error {
	return diskcluster.Await(patience, func() error { return r.withClient(f, opts...) })
}

func (r *run) createTopics() error {
	for _, topic := range topics {
		var configs map[string]*string
		if topic == compacted {
			configs = map[string]*string{"cleanup.policy": new("compact"), "min.cleanable.dirty.ratio": new("0"), "segment.ms": new("2000")}
		}
		err := r.retry(func(ctx context.Context, client *kgo.Client) error {
			_, err := kadm.NewClient(client).CreateTopic(ctx, partitions, -1, configs, topic)
			if errors.Is(err, kerr.TopicAlreadyExists) {
				return nil
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("creating the topic %s: %w", topic, err)
		}
	}
	return nil
}

// configure sets one config of topics or groups.
func (r *run) configure(resource kmsg.ConfigResourceType, key, value string, names ...string) error {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	for _, name := range names {
		request.Resources = append(request.Resources, kmsg.IncrementalAlterConfigsRequestResource{
			ResourceType: resource, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		})
	}
	return r.retry(func(ctx context.Context, client *kgo.Client) error {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		for _, result := range response.Resources {
			if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
				return fmt.Errorf("setting %s of %s: %w", key, result.ResourceName, err)
			}
		}
		return nil
	})
}

func (r *run) activeController() (leader *diskcluster.Node, _ error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	err := r.retry(func(ctx context.Context, client *kgo.Client) error {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		if len(response.Topics) == 0 || response.Topics[0].Partitions[0].LeaderID < 1 {
			return errors.New("there is no active controller")
		}
		leader = r.cluster[response.Topics[0].Partitions[0].LeaderID-1]
		return nil
	})
	return leader, err
}

// appendLast appends a record of lastWriter to each partition of the topics, and returns the records.
func (r *run) appendLast(topics ...string) (written []record, _ error) {
	err := r.retry(func(ctx context.Context, client *kgo.Client) error {
		r.lastSequence++
		value := fmt.Sprint(lastWriter, ":", r.lastSequence)
		var batch []*kgo.Record
		written = nil
		for _, p := range partitionsOf(topics...) {
			batch = append(batch, &kgo.Record{Topic: p.topic, Partition: p.index, Key: []byte(lastWriter), Value: []byte(value)})
			written = append(written, record{p, value})
		}
		return client.ProduceSync(ctx, batch...).FirstErr()
	}, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	return written, err
}

// endOffsets returns the high watermarks and the last stable offsets.
func (r *run) endOffsets(topics ...string) (end, stable map[partition]int64, _ error) {
	end, stable = map[partition]int64{}, map[partition]int64{}
	return end, stable, r.retry(func(ctx context.Context, client *kgo.Client) error {
		ends, err1 := kadm.NewClient(client).ListEndOffsets(ctx, topics...)
		stables, err2 := kadm.NewClient(client).ListCommittedOffsets(ctx, topics...)
		ends.Each(func(o kadm.ListedOffset) { end[partition{o.Topic, o.Partition}] = o.Offset })
		stables.Each(func(o kadm.ListedOffset) { stable[partition{o.Topic, o.Partition}] = o.Offset })
		return errors.Join(err1, err2, ends.Error(), stables.Error())
	})
}

func (r *run) openTransactions() (open []string) {
	end, stable, err := r.endOffsets(transactions, "__consumer_offsets")
	if err != nil {
		return []string{err.Error()}
	}
	for p := range end {
		if stable[p] < end[p] {
			open = append(open, fmt.Sprintf("%v is stable up to %d of %d", p, stable[p], end[p]))
		}
	}
	return open
}

// read returns the offsets of the records below the given ends. After an error, it returns those that it has read.
func (r *run) read(level kgo.IsolationLevel, ends map[partition]int64) (map[record][]int64, error) {
	found, remaining, start := map[record][]int64{}, maps.Clone(ends), map[string]map[int32]kgo.Offset{}
	maps.DeleteFunc(remaining, func(_ partition, end int64) bool { return end == 0 })
	for p := range remaining {
		if start[p.topic] == nil {
			start[p.topic] = map[int32]kgo.Offset{}
		}
		start[p.topic][p.index] = kgo.NewOffset().AtStart()
	}
	return found, r.withClient(func(ctx context.Context, client *kgo.Client) error {
		var cause error
		for len(remaining) > 0 {
			fetches := client.PollFetches(ctx)
			if ctx.Err() != nil {
				return errors.Join(fmt.Errorf("franz-go does not reach the end of %v", slices.Collect(maps.Keys(remaining))), cause)
			}
			if err := fetches.Err(); err != nil {
				cause = err
				time.Sleep(100 * time.Millisecond)
			}
			for _, got := range fetches.Records() {
				p := partition{got.Topic, got.Partition}
				if !got.Attrs.IsControl() {
					key := record{p, string(got.Value)}
					found[key] = append(found[key], got.Offset)
				}
				if got.Offset+1 >= ends[p] {
					delete(remaining, p)
				}
			}
		}
		return nil
	}, kgo.ConsumePartitions(start), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(), kgo.FetchMaxWait(200*time.Millisecond))
}

// uncompacted appends a record to each partition of compacted, and returns the older records that are still there.
func (r *run) uncompacted(older []record) (left []string) {
	_, err1 := r.appendLast(compacted)
	ends, _, err2 := r.endOffsets(compacted)
	stored, err3 := r.read(kgo.ReadUncommitted(), ends)
	if err := errors.Join(err1, err2, err3); err != nil {
		return []string{err.Error()}
	}
	for _, old := range older {
		if old.partition.topic == compacted && len(stored[old]) > 0 {
			left = append(left, fmt.Sprint(old, " remains"))
		}
	}
	return left
}

// audit reads the whole cluster. After an error, the audit has the records that could be read.
func (r *run) audit() (audit, error) {
	a := audit{visible: map[record]bool{}, offsets: map[string]int64{}}
	ends, stable, err1 := r.endOffsets(topics...)
	stored, err2 := r.read(kgo.ReadUncommitted(), ends)
	visible, err3 := r.read(kgo.ReadCommitted(), stable)
	if !maps.Equal(stable, ends) { // the reader never sees the end if an aborted record precedes an open transaction
		err3 = nil
	}
	a.stored, a.stable = stored, stable
	for key := range visible {
		a.visible[key] = true
	}
	return a, errors.Join(err1, err2, err3, r.retry(func(ctx context.Context, client *kgo.Client) error {
		for _, c := range r.clients {
			if !c.transacts() {
				continue
			}
			offsets, err := kadm.NewClient(client).FetchOffsets(ctx, c.name)
			if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				return fmt.Errorf("fetching the offsets of %s: %w", c.name, err)
			}
			if o, ok := offsets.Lookup(plain, 0); ok && o.At >= 0 {
				a.offsets[c.name] = o.At
			}
		}
		return nil
	}))
}
