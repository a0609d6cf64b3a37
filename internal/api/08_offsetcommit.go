package api

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/scratch"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// offsetCommit stores offsets for partitions that exist. Version 0 has no generation, so its client is not treated as a
// group member. The per-offset timestamp of version 1 is ignored.
func (s *Server) offsetCommit(ctx context.Context, r *Request, req *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error) {
	resp := kmsg.NewPtrOffsetCommitResponse()
	c := &group.CommitRequest{
		Group: req.Group, MemberID: req.MemberID, InstanceID: req.InstanceID, Generation: req.Generation,
		RetentionMs: req.RetentionTimeMillis, KnowsEpochs: r.Version >= 9,
		By:      statebudget.Creator{Principal: r.Caller.Principal, ClientID: r.ClientID},
		IsReset: isReset(r, req),
	}
	prepareCommit(s.Metadata(), req, c, resp)
	if len(c.Offsets) == 0 {
		return resp, nil
	}
	errs, err := s.Groups.Commit(ctx, c)
	if err == nil {
		s.audit(ctx, r, describeResets(req.Group, c.Resets)...)
	} else if c.IsReset {
		s.audit(ctx, r, appendOutcome(ctx, nil, audit.Change{Action: offsetsReset, Group: req.Group}, err)...)
	}
	finishCommit(c, resp, errs, err)
	return resp, nil
}

// isReset reports whether a commit is from gregor's tools, or from a Java admin client that has its default client ID, as
// that of kafka-consumer-groups.sh has.
func isReset(r *Request, req *kmsg.OffsetCommitRequest) bool {
	if req.Generation >= 0 {
		return false
	}
	_, marked := extension.Find(&req.UnknownTags, extension.ResetTag)
	return marked || strings.HasPrefix(r.ClientID, "adminclient-")
}

const offsetsReset = "offsets reset"

// describeResets returns one change for each topic.
func describeResets(id string, resets []group.Reset) (changes []audit.Change) {
	var offsets audit.PartitionValues
	for i, r := range resets {
		var from any
		if r.From >= 0 {
			from = r.From
		}
		offsets.Add(r.Partition, from, r.To)
		if i+1 == len(resets) || resets[i+1].Topic != r.Topic {
			changes = offsets.Flush(changes, audit.Change{Action: offsetsReset, Group: id, Topic: r.Topic})
		}
	}
	return changes
}

var commitOffsets scratch.Pool[group.CommitOffset]

// finishCommit sets the error codes of the offsets in c from errs or, if err is not nil, all of them from err. c must not be used
// afterwards.
func finishCommit(c *group.CommitRequest, resp *kmsg.OffsetCommitResponse, errs []error, err error) {
	code := errcode.OfCommit(err)
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			switch p := &t.Partitions[i]; {
			case p.ErrorCode != 0: // prepareCommit has rejected it
			case err != nil:
				p.ErrorCode = code
			default:
				p.ErrorCode, errs = errcode.OfGroup(errs[0]), errs[1:]
			}
		}
	}
	if err == nil { // otherwise the request may still be in the coordinator's queue
		commitOffsets.Put(c.Offsets)
	}
}

// prepareCommit fills resp with errors for unknown topics and partitions, and adds the other offsets to c.
func prepareCommit(img *metadata.Image, req *kmsg.OffsetCommitRequest, c *group.CommitRequest, resp *kmsg.OffsetCommitResponse) {
	count := 0
	for i := range req.Topics {
		count += len(req.Topics[i].Partitions)
	}
	c.Offsets = commitOffsets.Get(count)[:0]
	resp.Topics = make([]kmsg.OffsetCommitResponseTopic, 0, len(req.Topics))
	entries := make([]kmsg.OffsetCommitResponseTopicPartition, count)
	for i := range req.Topics {
		t := &req.Topics[i]
		result := kmsg.NewOffsetCommitResponseTopic()
		result.Topic, result.TopicID = t.Topic, t.TopicID
		result.Partitions, entries = entries[:len(t.Partitions)], entries[len(t.Partitions):]
		known, missing := findTopic(img, req.Version >= 10, t.Topic, t.TopicID)
		for j := range t.Partitions {
			p, a := &t.Partitions[j], &result.Partitions[j]
			a.Partition = p.Partition
			switch {
			case known == nil:
				a.ErrorCode = missing
			case !hasPartition(known, p.Partition):
				a.ErrorCode = kerr.UnknownTopicOrPartition.Code
			default:
				c.Offsets = append(c.Offsets, group.CommitOffset{
					Topic: known.Name, TopicID: known.ID, Partition: p.Partition,
					Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: textOf(p.Metadata),
				})
			}
		}
		resp.Topics = append(resp.Topics, result)
	}
}
