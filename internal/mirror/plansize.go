package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file finds how much disk space the copies need. A copy has all records on its disks, also those from the source's tier.

// vendorTierKeys enable tiered storage whose boundary no request of Kafka's protocol shows.
var vendorTierKeys = []string{"confluent.tier.enable", "redpanda.remote.write"}

// sampleBytes is how much of a tier is read to find the size of its records.
const sampleBytes = 1 << 20

func (p *planner) countBytes(ctx context.Context, configs map[string]source.Configs) {
	sizes, err := p.cluster.Sizes(ctx, p.md, namesOf(p.topics))
	if err != nil {
		p.warn("the sizes of the topics are unknown: %v", err)
	}
	var tiered []*source.Topic
	for _, t := range p.topics {
		if configs[t.Name].Values["remote.storage.enable"] == "true" {
			tiered = append(tiered, t)
		}
	}
	bounds := p.readTierBounds(ctx, partitionsOf(tiered))
	var estimated, unknown []string
	var firstErr error
	for i, t := range p.topics {
		local, known := sizes[t.Name]
		if !known {
			continue
		}
		var remote int64
		var err error
		if slices.ContainsFunc(vendorTierKeys, func(key string) bool { return configs[t.Name].Values[key] == "true" }) {
			err = errors.New("the source does not tell what only its tier has")
		} else if slices.Contains(tiered, t) {
			remote, err = p.estimateRemote(ctx, t, local, bounds)
		}
		if err != nil {
			unknown = append(unknown, t.Name)
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		if remote > 0 {
			estimated = append(estimated, t.Name)
		}
		p.plan.Topics[i].Bytes = new(local + remote)
		p.plan.Topics[i].RemoteBytes = remote
	}
	if len(estimated) > 0 {
		p.warn("the copies keep the source's tiered records on their disks, and the size of those is an estimate: %s", someOf(estimated))
	}
	if len(unknown) > 0 {
		p.warn("the copies keep the source's tiered records on their disks, and the size of those is unknown: %s: %v", someOf(unknown), firstErr)
	}
}

// tierBounds divide partitions into the offsets [start, localStart) that only the tier has, and the local [localStart, end).
type tierBounds struct {
	start, localStart, end map[topic.Partition]source.Offset
}

func (p *planner) readTierBounds(ctx context.Context, partitions []topic.Partition) tierBounds {
	return tierBounds{
		start:      p.cluster.Offsets(ctx, p.md, partitions, source.Start),
		localStart: p.cluster.Offsets(ctx, p.md, partitions, source.LocalStart),
		end:        p.cluster.Offsets(ctx, p.md, partitions, source.HighWatermark),
	}
}

// representativeOffsets is the least number of local records whose average size stands for that of the remote ones.
const representativeOffsets = 1000

// estimateRemote returns the bytes that only the tier has of a topic with localBytes on the disks.
func (p *planner) estimateRemote(ctx context.Context, t *source.Topic, localBytes int64, b tierBounds) (int64, error) {
	var remoteOffsets, localOffsets, longest int64
	var sampled topic.Partition
	for _, id := range partitionsOf([]*source.Topic{t}) {
		start, localStart, end := b.start[id], b.localStart[id], b.end[id]
		if err := cmp.Or(start.Err, localStart.Err, end.Err); err != nil {
			return 0, fmt.Errorf("%v: %w", id, err)
		}
		remote := max(localStart.Offset-start.Offset, 0)
		remoteOffsets += remote
		localOffsets += max(end.Offset-localStart.Offset, 0)
		if remote > longest {
			longest, sampled = remote, id
		}
	}
	if remoteOffsets == 0 {
		return 0, nil
	}
	bytes, offsets := localBytes, localOffsets
	if localOffsets < representativeOffsets {
		var err error
		bytes, offsets, err = p.sample(ctx, t, sampled.Partition, b.start[sampled].Offset)
		if err != nil {
			return 0, fmt.Errorf("%v: %w", sampled, err)
		}
	}
	return int64(float64(remoteOffsets) * float64(bytes) / float64(offsets)), nil
}

// sample fetches once from an offset, and returns the size of the batches and the number of their offsets, which is positive.
func (p *planner) sample(ctx context.Context, t *source.Topic, partition int32, offset int64) (bytes, offsets int64, _ error) {
	at := t.Partitions[partition]
	id := cmp.Or(t.ID, uuid.UUID{1}) // a source without topic IDs is asked by name
	leader := p.cluster.Leader(at.Leader, func(uuid.UUID) (string, bool) { return t.Name, t.ID.IsZero() })
	defer leader.Close()
	requested := replica.RequestedPartition{TopicID: id, Index: partition, Offset: offset, LeaderEpoch: at.Epoch, LastEpoch: -1}
	resp, err := leader.Fetch(ctx, &replica.LeaderFetch{
		MaxWait: statusTimeout, MinBytes: 1, MaxBytes: sampleBytes, PartitionMax: sampleBytes,
		SessionEpoch: replica.FinalEpoch, Partitions: []replica.RequestedPartition{requested},
	})
	if err != nil {
		return 0, 0, err
	}
	for _, r := range resp.Partitions {
		err = cmp.Or(err, r.Err)
		for batch, incomplete := range record.Batches(r.Records) {
			if incomplete != nil {
				break
			}
			bytes += int64(len(batch))
			offsets = batch.NextOffset() - offset
		}
	}
	if offsets <= 0 {
		return 0, 0, cmp.Or(resp.Err, err, errors.New("the source has returned no records from its tier"))
	}
	return bytes, offsets, nil
}

// checkSpace compares the size of the new copies with the free space. A lack is only a warning, because the operator may add disks
// while the mirror copies, and because the size may be an estimate.
func (p *planner) checkSpace() {
	byDefault := controller.DefaultFactor(p.img, int16(p.m.o.Config().InFile("default.replication.factor")))
	replicas := int64(cmp.Or(p.c.Definition.ReplicationFactor, byDefault))
	allKnown := true
	var atLeast int64 // counts the known sizes
	for _, t := range p.plan.Topics {
		if t.Existing {
			continue
		}
		if t.Bytes == nil {
			allKnown = false
			continue
		}
		atLeast += *t.Bytes * replicas
	}
	if allKnown {
		p.plan.NeededBytes = &atLeast
	}
	if free := p.plan.FreeBytes; free != nil && atLeast > *free {
		p.warn("the new copies need %s for %s, but the brokers have only %s free; add disks, or select fewer topics",
			human.Bytes(atLeast), human.Count(int(replicas), "replica"), human.Bytes(*free))
	}
}

// addKnown returns a sum, or nil if a part is unknown.
func addKnown(a, b *int64) *int64 {
	if a == nil || b == nil {
		return nil
	}
	return new(*a + *b)
}
