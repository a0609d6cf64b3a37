package source

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An Offset is the result of Offsets for one partition. It is -1 if Err is set.
type Offset struct {
	Offset int64
	Err    error
}

// A Bound selects an offset of a partition.
type Bound int8

// The offsets that a consumer can request.
const (
	Start Bound = iota
	HighWatermark
	LastStable
	LocalStart // the first offset that is on the leader's disk, and not only in its tier
)

// The special timestamps of ListOffsets, and the newest versions that the mirror needs.
const (
	latest               = -1
	earliest             = -2
	earliestLocal        = -4
	listOffsetsVersion   = 6
	earliestLocalVersion = 8
)

// Offsets returns an entry for each of the partitions. It sends one request to each leader in md, concurrently.
func (c *Cluster) Offsets(ctx context.Context, md *Metadata, partitions []topic.Partition, which Bound) map[topic.Partition]Offset {
	all, byLeader := make(map[topic.Partition]Offset, len(partitions)), map[int32][]topic.Partition{}
	for _, tp := range partitions {
		if _, repeated := all[tp]; repeated { // Kafka rejects a partition that a request has twice
			continue
		}
		p, err := md.partition(tp.Topic, tp.Partition)
		all[tp] = Offset{-1, err}
		if err == nil {
			byLeader[p.Leader] = append(byLeader[p.Leader], tp)
		}
	}
	for _, part := range perBroker(byLeader, func(leader int32, led []topic.Partition) map[topic.Partition]Offset {
		return c.offsetsAt(ctx, md, leader, led, which)
	}) {
		maps.Copy(all, part)
	}
	return all
}

// perBroker calls f concurrently for each broker, and returns the results in the order of the broker IDs.
func perBroker[R any](work map[int32][]topic.Partition, f func(int32, []topic.Partition) R) []R {
	results := make([]R, len(work))
	var running sync.WaitGroup
	for i, broker := range slices.Sorted(maps.Keys(work)) {
		running.Go(func() { results[i] = f(broker, work[broker]) })
	}
	running.Wait()
	return results
}

// newListOffsetsRequest returns a request whose latest offset agrees with the fetches of a mirror or a backup.
func newListOffsetsRequest() *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = rpc.ConsumerID
	req.UnknownTags.Set(extension.KeepsCopyTag, nil)
	return req
}

func (c *Cluster) offsetsAt(ctx context.Context, md *Metadata, leader int32, partitions []topic.Partition, which Bound) map[topic.Partition]Offset {
	req, timestamp := newListOffsetsRequest(), int64(latest)
	version := int16(listOffsetsVersion)
	switch which {
	case LocalStart:
		timestamp = earliestLocal
		version = earliestLocalVersion
	case Start:
		timestamp = earliest
	case LastStable:
		req.IsolationLevel = 1
	}
	slices.SortStableFunc(partitions, func(a, b topic.Partition) int { return cmp.Compare(a.Topic, b.Topic) })
	for i, tp := range partitions {
		if i == 0 || tp.Topic != partitions[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
		}
		t, epoch := &req.Topics[len(req.Topics)-1], md.Topics[tp.Topic].Partitions[tp.Partition].Epoch
		t.Partitions = append(t.Partitions, c.offsetQuery(tp.Partition, epoch, timestamp))
	}
	resp, err := c.Request(ctx, leader, req, version)
	if err == nil && which == LocalStart && resp.GetVersion() < earliestLocalVersion { // it has taken the value for a timestamp
		err = omitted("the first local offset")
	}
	results, missing := make(map[topic.Partition]Offset, len(partitions)), Offset{-1, cmp.Or(err, omitted("the offset"))}
	for _, tp := range partitions {
		results[tp] = missing
	}
	if err != nil {
		return results
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			tp := topic.Partition{Topic: t.Topic, Partition: p.Partition}
			switch _, requested := results[tp]; {
			case !requested:
			case p.ErrorCode != 0:
				results[tp] = Offset{-1, codeError(p.ErrorCode, readRight)}
			case p.Offset >= 0:
				results[tp] = Offset{Offset: p.Offset}
			}
		}
	}
	return results
}

func (c *Cluster) offsetQuery(index, epoch int32, timestamp int64) kmsg.ListOffsetsRequestTopicPartition {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.Timestamp = index, c.view.Load().currentEpoch(epoch), timestamp
	return p
}
