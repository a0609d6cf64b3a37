package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// In seeds with backups, a processor reads one partition of workTopic and writes results to the other. Each result is the offset of
// its input. The processor then commits and purges its input, as Kafka Streams does with a repartition topic.
const (
	workTopic       = "w"
	inputPartition  = 0
	resultPartition = 1
	processorGroup  = "processor"
	processorLag    = 3 // records
)

func (s *simulation) createWorkTopic() bool {
	req := createRequest(kmsg.CreateTopicsRequestTopic{Topic: workTopic, NumPartitions: 2, ReplicationFactor: replicationFactor})
	return s.operate("creating the processor's topic", s.nodes[0], req) && s.await("replication of the processor's topic", recoveryTimeout, s.healthyWith(workTopic))
}

// runProcessor writes inputs and processes them until ctx ends.
func (c *client) runProcessor(ctx context.Context) {
	results, coordinator := *c, *c // each stays with its own node
	for next := int64(0); ctx.Err() == nil; time.Sleep(upTo(c.rng, 2*produceInterval)) {
		c.writeWork(ctx, inputPartition, nil)
		unread, _ := c.readFrom(ctx, topic.Partition{Topic: workTopic, Partition: inputPartition}, next, 10, false)
		for _, r := range unread[:max(0, len(unread)-processorLag)] {
			if !results.writeWork(ctx, resultPartition, binary.BigEndian.AppendUint64(nil, uint64(r.Offset))) {
				break
			}
			next = r.Offset + 1
		}
		if coordinator.commitInput(ctx, next) {
			purge := deleteRecordsRequest(inputPartition, next)
			purge.Topics[0].Topic = workTopic
			try(ctx, c, purge, 2, func(r *kmsg.DeleteRecordsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
		}
	}
}

func (c *client) writeWork(ctx context.Context, partition int32, value []byte) bool {
	_, ok := retry(ctx, c, produceRequest(workTopic, partition, record.BuilderOptions{}, nil, value), 9, produceCode)
	return ok
}

func (c *client) commitInput(ctx context.Context, offset int64) bool {
	req := &kmsg.OffsetCommitRequest{Group: processorGroup, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: workTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: inputPartition, Offset: offset}}},
	}}
	_, ok := retry(ctx, c, req, 9, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return ok
}

// auditProcessor checks that the processor would miss no input after a restore of each complete backup, or to a random time after
// each but the last. It reads the snapshots that those restores would write, because a node for each would cost too much.
func (s *simulation) auditProcessor(list []backup) {
	check := func(what string, want archive.Selection) {
		if err := s.checkWork(want); err != nil {
			s.checker.violate("after a restore %s: %v", what, err)
		}
	}
	for i, b := range list {
		check("of backup "+b.ID, archive.Selection{Backup: b.ID})
		if i+1 < len(list) {
			at := b.Time.Add(upTo(s.rng, list[i+1].Time.Sub(b.Time)))
			check("to "+at.Format(time.RFC3339Nano), archive.Selection{Time: at})
		}
	}
}

// checkWork returns an error unless each input up to the end of a snapshot has a result, is unread, or is named in a warning.
func (s *simulation) checkWork(want archive.Selection) error {
	want.Topics = func(name, _ string) bool { return name == workTopic }
	snapshot, err := s.backups.repository.Choose(s.ctx, want)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(snapshot.Warnings, func(w string) bool { return strings.HasPrefix(w, "the backup lacks") }) {
		return nil // the backup after the time is partial
	}
	input, results := snapshot.Partition(workTopic, inputPartition), snapshot.Partition(workTopic, resultPartition)
	if input == nil || results == nil {
		return fmt.Errorf("topic %s is missing", workTopic)
	}
	resume, covered := resumeOffset(snapshot), reportedInputs(snapshot.Warnings)
	if err := s.readArchived(input, resume, func(r record.Record) { covered[r.Offset] = true }); err != nil {
		return err
	}
	if err := s.readArchived(results, 0, func(r record.Record) { covered[int64(binary.BigEndian.Uint64(r.Value))] = true }); err != nil {
		return err
	}
	for offset := range input.End {
		if !covered[offset] {
			return fmt.Errorf("the processor misses input %d: it resumes at %d in [%d, %d), with the warnings %q", offset, resume, input.Start, input.End, snapshot.Warnings)
		}
	}
	if input.Start > 0 {
		s.faults["restore with purged input"]++
	}
	return nil
}

// resumeOffset returns the processor's committed offset, or 0.
func resumeOffset(snapshot *archive.Snapshot) int64 {
	for _, g := range snapshot.Groups {
		if g.ID == processorGroup {
			return g.Offsets[0].Offset
		}
	}
	return 0
}

// reportedInputs returns the inputs that no backup could read, according to the warnings of a restore.
func reportedInputs(warnings []string) map[int64]bool {
	format := fmt.Sprintf("partition %s-%d lacks the offsets %%d to %%d, which were written and deleted between two backups", workTopic, inputPartition)
	offsets := map[int64]bool{}
	for _, w := range warnings {
		var first, last int64
		if _, err := fmt.Sscanf(w, format, &first, &last); err == nil {
			for ; first <= last; first++ {
				offsets[first] = true
			}
		}
	}
	return offsets
}

// readArchived visits a partition's records from an offset on. Each batch must have one record.
func (s *simulation) readArchived(p *archive.Partition, offset int64, visit func(record.Record)) error {
	for b, err := range s.backups.repository.Batches(s.ctx, p, max(offset, p.Start)) {
		if err != nil {
			return err
		}
		for r, err := range b.Records() {
			if err != nil {
				return err
			}
			visit(r)
		}
	}
	return nil
}
