package mirror

import (
	"context"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/mirror/groups"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func (l *link) syncGroups() {
	if v := l.view.Load(); !v.Paused && !v.Closed {
		l.groups.Poll(l.ctx)
	}
}

// groupTopics implements groups.Options.Topics.
func (l *link) groupTopics() map[string]groups.Topic {
	topics := map[string]groups.Topic{}
	for _, t := range l.view.Load().topics {
		if t.state.State == mirroring.Mirroring {
			topics[t.Name] = groups.Topic{
				ID: t.ID, Partitions: len(t.Partitions),
				Since: max(t.state.Since, t.state.Undone.Ended), Adopted: t.state.Adopted || t.state.Undone.Ended > 0,
			}
		}
	}
	return topics
}

// positions implements groups.Options.Positions.
func (l *link) positions(ctx context.Context, wanted []mirroring.Position) []mirroring.Position {
	v, result := l.view.Load(), slices.Clone(wanted)
	byLeader := map[int32][]int{}
	var leaders []int32
	for i, w := range wanted {
		result[i].Offset = -1
		p, ok := v.find(topic.Partition{Topic: w.Topic, Partition: w.Partition})
		if !ok || p.Partitions[p.index].Leader < 0 {
			continue
		}
		leader := p.Partitions[p.index].Leader
		if byLeader[leader] == nil {
			leaders = append(leaders, leader)
		}
		byLeader[leader] = append(byLeader[leader], i)
	}
	l.m.pool.Each(len(leaders), func(n int) {
		indexes, query := byLeader[leaders[n]], mirroring.Query{}
		for _, i := range indexes {
			query.Positions = append(query.Positions, wanted[i])
		}
		resp, err := l.m.ask(ctx, leaders[n], mirroring.Request{Name: l.name, Local: &query})
		if err == nil && len(resp.Positions) == len(indexes) {
			for k, i := range indexes {
				result[i] = resp.Positions[k]
			}
		}
	})
	return result
}

// localPositions answers mirroring.Query.Positions. Only a partition that was found to match the source answers, because the
// source's groups may otherwise have offsets of another topic or another history.
func (l *link) localPositions(wanted []mirroring.Position) []mirroring.Position {
	v, result := l.view.Load(), slices.Clone(wanted)
	for i, w := range wanted {
		result[i].Offset = -1
		p, ok := v.find(topic.Partition{Topic: w.Topic, Partition: w.Partition})
		if !ok {
			continue
		}
		if hosted := l.hosted(p); hosted != nil && hosted.MirrorStatus().Verified {
			result[i].Offset, result[i].LeaderEpoch = position(hosted, w.Offset)
		}
	}
	return result
}

// position lowers an offset to the high watermark, and returns it with the leader epoch of the preceding record.
func position(p *replica.Partition, offset int64) (int64, int32) {
	start, highWatermark, err := p.Range(replica.NoEpoch)
	log, _, errLog := p.LeaderLog()
	if err != nil || errLog != nil {
		return -1, -1
	}
	if offset = min(offset, highWatermark); offset <= start {
		return offset, -1
	}
	return offset, log.EpochForOffset(offset - 1)
}

// lowerGroups has each broker lower the copied offsets of its groups to the given ends. It fails unless that has covered all groups.
func (l *link) lowerGroups(ctx context.Context, ends []mirroring.Position) error {
	img, _, _ := l.m.current()
	if len(ends) == 0 || img.Topic(topic.ConsumerOffsets) == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	var parts []mirroring.Groups
	for _, a := range l.m.askAll(ctx, mirroring.Request{Name: l.name}, mirroring.Query{LowerGroups: ends}) {
		if a.err != nil {
			return fmt.Errorf("cannot lower the offsets of groups on broker %d: %w", a.broker, a.err)
		}
		for _, m := range a.Mirrors {
			parts = append(parts, m.Groups)
		}
	}
	if shard, found := unserved(parts); found {
		return fmt.Errorf("cannot lower the offsets of groups, because %s-%d has no coordinator", topic.ConsumerOffsets, shard)
	}
	return nil
}

// offsetsCopied reports whether a round has copied the offsets of all groups that follow the source.
func offsetsCopied(g mirroring.Groups) bool {
	return g.Error == "" && !slices.ContainsFunc(g.Problems, func(p mirroring.GroupProblem) bool {
		return p.Kind == mirroring.GroupOffsetsFailing || p.Kind == mirroring.GroupsOmitted && !p.Notice
	})
}
