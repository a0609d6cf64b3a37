package api

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// deleteGroups deletes groups. The partitions of __consumer_offsets are processed concurrently, because each waits for
// its own commit.
func (s *Server) deleteGroups(ctx context.Context, r *Request, req *kmsg.DeleteGroupsRequest) (*kmsg.DeleteGroupsResponse, error) {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	img, byShard := s.Metadata(), map[int32][]int{} // indexes into resp.Groups
	for i, id := range distinct(req.Groups) {
		shard, _ := shardOf(img, topic.ConsumerOffsets, id) // the coordinator reports a missing topic
		byShard[shard.Partition] = append(byShard[shard.Partition], i)
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{Group: id})
	}
	shards := slices.Sorted(maps.Keys(byShard))
	errs := make([]error, len(resp.Groups))
	described := make([][]audit.Change, len(resp.Groups))
	s.pool.Each(len(shards), func(n int) {
		indexes := byShard[shards[n]]
		ids := make([]string, len(indexes))
		for i, at := range indexes {
			ids[i] = resp.Groups[at].Group
			described[at] = s.storedOffsets(ctx, ids[i]).describeAll(audit.Change{Action: "group deleted", Group: ids[i]})
		}
		for i, err := range s.Groups.Delete(ctx, ids) {
			errs[indexes[i]] = err
		}
	})
	var changes []audit.Change
	for i, err := range errs {
		result := &resp.Groups[i]
		result.ErrorCode, result.ErrorMessage = errcode.OfGroup(err), errcode.Message(err)
		for _, c := range described[i] {
			changes = appendOutcome(ctx, changes, c, err)
		}
	}
	s.audit(ctx, r, changes...)
	return resp, nil
}
