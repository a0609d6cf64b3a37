package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

type (
	describedShareTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	describedSharePartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

const (
	// shareDescribeTimeout limits a whole request, however many groups wait for an unavailable share coordinator.
	shareDescribeTimeout = 25 * time.Second
	// shareLagTimeout limits how long one group waits for the end offsets from other brokers.
	shareLagTimeout = 3 * time.Second
)

// describeShareGroupOffsets returns the start offsets of share groups and, from version 1 on, their lag.
func (s *Server) describeShareGroupOffsets(ctx context.Context, r *Request, req *kmsg.DescribeShareGroupOffsetsRequest) (*kmsg.DescribeShareGroupOffsetsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, shareDescribeTimeout)
	defer cancel()
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	for _, g := range mergeShareGroups(req.Groups) {
		topics, err := s.describeShareOffsets(ctx, r, g)
		resp.Groups = append(resp.Groups, kmsg.DescribeShareGroupOffsetsResponseGroup{
			GroupID: g.GroupID, Topics: topics, ErrorCode: errcode.OfGroup(err), ErrorMessage: errcode.Message(err),
		})
	}
	return resp, nil
}

// mergeShareGroups returns each group once, with all partitions that any of its entries names, each once. See
// dropRepeats.
func mergeShareGroups(groups []kmsg.DescribeShareGroupOffsetsRequestGroup) []kmsg.DescribeShareGroupOffsetsRequestGroup {
	type (
		requestGroup = kmsg.DescribeShareGroupOffsetsRequestGroup
		requestTopic = kmsg.DescribeShareGroupOffsetsRequestGroupTopic
	)
	groups = mergeBy(groups, func(g *requestGroup) string { return g.GroupID }, func(first, again *requestGroup) {
		if first.Topics == nil || again.Topics == nil { // all topics
			first.Topics = nil
		} else {
			first.Topics = append(first.Topics, again.Topics...)
		}
	})
	for i := range groups {
		g := &groups[i]
		g.Topics = mergeBy(g.Topics, func(t *requestTopic) string { return t.Topic }, func(first, again *requestTopic) {
			first.Partitions = append(first.Partitions, again.Partitions...)
		})
		for j := range g.Topics {
			g.Topics[j].Partitions = distinct(g.Topics[j].Partitions)
		}
	}
	return groups
}

// describeShareOffsets describes one group. Unknown and denied topics are listed last, as in Kafka.
func (s *Server) describeShareOffsets(ctx context.Context, r *Request, req kmsg.DescribeShareGroupOffsetsRequestGroup) ([]describedShareTopic, error) {
	if err := cmp.Or(s.checkShareGroups(), s.require(r, acl.Describe, acl.Group, req.GroupID)); err != nil {
		return nil, err
	}
	var wanted []group.TopicPartitions
	var unknown, denied []describedShareTopic
	if req.Topics == nil {
		all, err := gather(r, func() ([]group.TopicPartitions, error) { return s.Groups.SharePartitions(ctx, req.GroupID) }, countPartitions)
		if err != nil {
			return nil, err
		}
		wanted = slices.DeleteFunc(all, func(t group.TopicPartitions) bool { return !s.canSeeTopic(r, t.Topic) })
	}
	img := s.Metadata()
	for _, t := range req.Topics {
		switch known, err := img.Topic(t.Topic), s.require(r, acl.Describe, acl.Topic, t.Topic); {
		case err != nil:
			denied = append(denied, shareTopicWithoutOffsets(t, err))
		case known == nil:
			unknown = append(unknown, shareTopicWithoutOffsets(t, nil))
		default:
			wanted = append(wanted, group.TopicPartitions{Topic: t.Topic, ID: known.ID, Partitions: t.Partitions})
		}
	}
	return slices.Concat(s.readShareOffsets(ctx, req.GroupID, wanted, r.Version >= 1), unknown, denied), nil
}

func countPartitions(topics []group.TopicPartitions) (n int) {
	for _, t := range topics {
		n += 2 * len(t.Partitions) // each is also in a request to the share coordinator and to its leader
	}
	return n
}

func shareTopicWithoutOffsets(t kmsg.DescribeShareGroupOffsetsRequestGroupTopic, err error) describedShareTopic {
	result, code, message := describedShareTopic{Topic: t.Topic}, errcode.Of(err), errcode.Message(err)
	for _, p := range t.Partitions {
		result.Partitions = append(result.Partitions, describedSharePartition{Partition: p, StartOffset: -1, Lag: -1, ErrorCode: code, ErrorMessage: message})
	}
	return result
}

// A lagQuery is a partition whose lag needs its high watermark.
type lagQuery struct {
	rpc.EndOffset
	done   int64 // the lag is the high watermark minus this
	result *describedSharePartition
}

// readShareOffsets reads the start offsets from the share coordinator, and then the high watermarks from the leaders.
func (s *Server) readShareOffsets(ctx context.Context, id string, topics []group.TopicPartitions, withLag bool) []describedShareTopic {
	var keys []sharestate.Key
	for _, t := range topics {
		for _, p := range t.Partitions {
			keys = append(keys, sharestate.Key{Group: id, TopicID: t.ID, Partition: p})
		}
	}
	offsets, results := s.Groups.ShareOffsets(ctx, keys), make([]describedShareTopic, len(topics))
	img, byLeader := s.Metadata(), map[int32][]lagQuery{}
	for i, t := range topics {
		results[i] = describedShareTopic{Topic: t.Topic, TopicID: t.ID, Partitions: make([]describedSharePartition, len(t.Partitions))}
		for j, p := range t.Partitions {
			o, result := offsets[j], &results[i].Partitions[j]
			*result = describedSharePartition{
				Partition: p, StartOffset: o.Start, LeaderEpoch: o.LeaderEpoch, Lag: -1, ErrorCode: errcode.Of(o.Err), ErrorMessage: errcode.Message(o.Err),
			}
			if known := img.TopicByID(t.ID); withLag && o.HasLag() && known != nil && hasPartition(known, p) {
				state := known.Partitions[p]
				query := rpc.EndOffset{Topic: t.Topic, Partition: p, LeaderEpoch: state.LeaderEpoch}
				byLeader[state.Leader] = append(byLeader[state.Leader], lagQuery{query, o.Start + int64(o.Complete), result})
			}
		}
		offsets = offsets[len(t.Partitions):]
	}
	ctx, cancel := context.WithTimeout(ctx, shareLagTimeout)
	defer cancel()
	leaders := slices.Sorted(maps.Keys(byLeader))
	s.pool.Each(len(leaders), func(i int) { s.fillShareLag(ctx, img, leaders[i], byLeader[leaders[i]]) })
	return results
}

// fillShareLag stores the lag of partitions that have the same leader. If the leader does not return a high watermark,
// the partition gets an error, as in Kafka.
func (s *Server) fillShareLag(ctx context.Context, img *metadata.Image, leader int32, queries []lagQuery) {
	slices.SortFunc(queries, func(a, b lagQuery) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	ends := make([]rpc.EndOffset, len(queries))
	for i, q := range queries {
		ends[i] = q.EndOffset
	}
	var failure error
	switch {
	case leader == metadata.NoLeader, leader != s.NodeID && s.EndOffsets == nil:
		failure = errcode.New(kerr.LeaderNotAvailable, "cannot compute the lag: the partition has no leader")
	case leader == s.NodeID:
		for i := range ends {
			ends[i].Offset, ends[i].Err = s.highWatermark(img, ends[i])
		}
	default:
		var err error
		if ends, err = s.EndOffsets.Get(ctx, leader, ends); err != nil {
			failure = errcode.New(kerr.NetworkException, "cannot compute the lag: the partition's leader did not respond: "+err.Error())
		}
	}
	for i, q := range queries {
		err := failure
		if err == nil {
			q.result.Lag, err = max(-1, ends[i].Offset-q.done), ends[i].Err // unknown if the group is past the log end
		}
		if err != nil {
			q.result.Lag, q.result.ErrorCode, q.result.ErrorMessage = -1, errcode.Of(err), errcode.Message(err)
		}
	}
}

// highWatermark returns the high watermark of a partition that this broker leads according to img.
func (s *Server) highWatermark(img *metadata.Image, q rpc.EndOffset) (int64, error) {
	if t := s.Replicas.TopicByID(img.Topic(q.Topic).ID); t != nil {
		if p := t.Partition(q.Partition); p != nil {
			_, end, err := p.Range(q.LeaderEpoch)
			return end, err
		}
	}
	return -1, kerr.NotLeaderForPartition
}
