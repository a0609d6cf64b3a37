package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A broker that is cut off from the source's controller keeps its old metadata, and may still call itself a leader. Its log then
// looks truncated. This file tells such a broker from a source that was restored.

// isStale reports whether md has a leader epoch below one that this broker has already seen.
func (l *link) isStale(v *mirrorView, md *source.Metadata) bool {
	last := l.remote.Load().md
	return last != nil && l.cluster.Precedes(md, last) || l.precedesCopy(v, md)
}

// precedesCopy reports whether md has a leader epoch below that of a record that was copied.
func (l *link) precedesCopy(v *mirrorView, md *source.Metadata) bool {
	return slices.ContainsFunc(v.led, func(p partitionView) bool {
		hosted := l.hosted(p)
		at, err := (&remote{md: md}).locate(v, p)
		located := err == nil && hosted != nil && at.Epoch >= 0
		if !located || !p.followsSource() {
			return false
		}
		log, _, err := hosted.LeaderLog()
		return err == nil && at.Epoch < log.LastRecordEpoch()
	})
}

var errUnconfirmed = errors.New("a broker has lower leader epochs than the source had before, and no other broker responds to confirm that")

// confirm replaces stale metadata with that of a broker which is up to date. If there is none, it keeps md,
// provided that two brokers agree or the source has only one.
func (l *link) confirm(v *mirrorView, md *source.Metadata) (*source.Metadata, error) {
	ctx, cancel := context.WithTimeout(l.ctx, planTimeout)
	defer cancel()
	brokers, names := slices.Sorted(maps.Keys(md.Brokers)), slices.Sorted(maps.Keys(md.Topics))
	views := make([]*source.Metadata, len(brokers))
	l.m.pool.Each(len(brokers), func(i int) {
		other, err := l.cluster.MetadataFrom(ctx, brokers[i], names)
		if err != nil {
			return
		}
		views[i] = other
		if !l.isStale(v, other) {
			cancel()
		}
	})
	views = slices.DeleteFunc(views, func(other *source.Metadata) bool { return other == nil })
	for _, other := range views {
		if !l.isStale(v, other) {
			return other, nil
		}
	}
	if len(brokers) > 1 && len(views) < 2 {
		return nil, errUnconfirmed
	}
	return md, nil
}

// checkAgreement returns an error unless all brokers of the source confirm the leaders in md. A former leader would report an end
// that its successor has passed.
func (l *link) checkAgreement(ctx context.Context, md *source.Metadata, ends map[topic.Partition]int64) error {
	brokers, names := slices.Sorted(maps.Keys(md.Brokers)), slices.Sorted(maps.Keys(md.Topics))
	errs := make([]error, len(brokers))
	l.m.pool.Each(len(brokers), func(i int) {
		other, err := l.cluster.MetadataFrom(ctx, brokers[i], append([]string{}, names...)) // nil would ask for all topics
		if err != nil {
			errs[i] = fmt.Errorf("cannot reach broker %d of the source: %w", brokers[i], err)
			return
		}
		if name := l.disputedTopic(ctx, md, other, ends); name != "" {
			errs[i] = fmt.Errorf("the source's brokers disagree about the leaders of topic %s; try again when the source is healthy", name)
		}
	})
	return cmp.Or(errs...)
}

// disputedTopic returns a topic for which one of two views may name a former leader, or "". ends are from the leaders in a.
//
// Each election in Kafka raises the leader epoch. Two leaders in one epoch therefore belong to a service in which any broker serves
// any partition. They agree if both views list both as running, and if both report the same end.
func (l *link) disputedTopic(ctx context.Context, a, b *source.Metadata, ends map[topic.Partition]int64) string {
	var shared []topic.Partition
	for _, name := range slices.Sorted(maps.Keys(a.Topics)) {
		inA, inB := a.Topics[name].Partitions, b.Topics[name].Partitions
		if len(inA) != len(inB) {
			return name
		}
		for i := range inA {
			switch {
			case inA[i] == inB[i]:
			case inA[i].Epoch != inB[i].Epoch, b.Brokers[inA[i].Leader] == "", a.Brokers[inB[i].Leader] == "":
				return name
			default:
				shared = append(shared, topic.Partition{Topic: name, Partition: int32(i)})
			}
		}
	}
	others := l.cluster.Offsets(ctx, b, shared, source.HighWatermark)
	for _, id := range shared {
		if others[id].Err != nil || others[id].Offset != ends[id] {
			return id.Topic
		}
	}
	return ""
}
