package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// offsetDelete deletes a group's committed offsets for topics to which no member is subscribed.
func (s *Server) offsetDelete(ctx context.Context, r *Request, req *kmsg.OffsetDeleteRequest) (*kmsg.OffsetDeleteResponse, error) {
	resp := kmsg.NewPtrOffsetDeleteResponse()
	img := s.Metadata()
	var topics []group.TopicPartitions
	for _, t := range req.Topics {
		known, _ := findTopic(img, false, t.Topic, [16]byte{})
		requested := group.TopicPartitions{Topic: t.Topic}
		result := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			a := kmsg.OffsetDeleteResponseTopicPartition{Partition: p.Partition}
			if known == nil || !hasPartition(known, p.Partition) {
				a.ErrorCode = kerr.UnknownTopicOrPartition.Code
			} else {
				requested.Partitions = append(requested.Partitions, p.Partition)
			}
			result.Partitions = append(result.Partitions, a)
		}
		topics = append(topics, requested)
		resp.Topics = append(resp.Topics, result)
	}
	stored := s.storedOffsets(ctx, req.Group)
	errs, err := s.Groups.DeleteOffsets(ctx, req.Group, topics)
	var changes []audit.Change
	for i, t := range topics {
		c := audit.Change{Action: offsetsDeleted, Group: req.Group, Topic: t.Topic}
		for _, c := range stored.describe(c, t.Partitions) {
			changes = appendOutcome(ctx, changes, c, errorAt(errs, i, err))
		}
	}
	s.audit(ctx, r, changes...)
	if err != nil {
		resp.ErrorCode, resp.Topics = errcode.OfGroup(err), nil
		return resp, nil
	}
	for i, err := range errs {
		failTopic(&resp.Topics[i], err)
	}
	return resp, nil
}

const offsetsDeleted = "offsets deleted"

// storedOffsets has a group's offsets by topic, so that the history can show what a deletion has removed. It is nil if they
// could not be read.
type storedOffsets map[string][]group.PartitionOffset

func (s *Server) storedOffsets(ctx context.Context, id string) storedOffsets {
	fetched, err := s.Groups.Fetch(ctx, &group.FetchRequest{Group: id, Epoch: -1})
	if err != nil {
		return nil
	}
	stored := storedOffsets{}
	for _, t := range fetched.Topics {
		stored[t.Topic] = t.Offsets
	}
	return stored
}

// describe returns c with the offsets of some partitions of its topic as the old value, or nothing if they have none.
func (stored storedOffsets) describe(c audit.Change, partitions []int32) []audit.Change {
	if stored == nil {
		c.Old = audit.Unknown
		return []audit.Change{c}
	}
	partitions = slices.Sorted(slices.Values(partitions))
	var offsets audit.PartitionValues
	for _, o := range stored[c.Topic] {
		if _, found := slices.BinarySearch(partitions, o.Partition); found {
			offsets.Add(o.Partition, o.Offset, nil)
		}
	}
	return offsets.Flush(nil, c)
}

// describeAll returns c once for each topic, or unchanged if there is none.
func (stored storedOffsets) describeAll(c audit.Change) (changes []audit.Change) {
	if len(stored) == 0 {
		return []audit.Change{c}
	}
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		var offsets audit.PartitionValues
		for _, o := range stored[name] {
			offsets.Add(o.Partition, o.Offset, nil)
		}
		c.Topic = name
		changes = offsets.Flush(changes, c)
	}
	return changes
}

// errorAt returns the error of a whole request, or else that of its item i.
func errorAt(errs []error, i int, err error) error {
	if err != nil {
		return err
	}
	return errs[i]
}

// failTopic sets err on the partitions of a topic that have no error yet.
func failTopic(t *kmsg.OffsetDeleteResponseTopic, err error) {
	for i := range t.Partitions {
		if t.Partitions[i].ErrorCode == 0 {
			t.Partitions[i].ErrorCode = errcode.OfGroup(err)
		}
	}
}
