package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file counts the records that shorter limits delete.

// A shortenedLog is what the brokers report about a partition that keeps less after a change.
type shortenedLog struct {
	config.Shortening
	partition topic.Partition
	leader    int32

	start, end int64 // or Unknown
	firstKept  int64 // the first offset within the new time limit, or Unknown if there is none
	size       int64 // in bytes, or Unknown
}

// expired returns the number of offsets that exceed the new limits, or Unknown.
func (l shortenedLog) expired() (count int64, estimated bool) {
	if l.LimitMs < 0 && l.LimitBytes < 0 {
		return 0, false
	}
	if l.start < 0 || l.end < 0 {
		return Unknown, false
	}
	records := max(l.end-l.start, 0)
	if l.LimitMs >= 0 {
		count = records // also the upper limit if the search for the time has failed
		if l.firstKept >= 0 {
			count = min(max(l.firstKept-l.start, 0), records)
		}
	}
	switch {
	case l.LimitBytes < 0 || count == records:
		return count, false
	case l.size < 0:
		return Unknown, false
	case l.size <= l.LimitBytes:
		return count, false
	}
	share := float64(l.size-l.LimitBytes) / float64(l.size)
	bySize := int64(math.Ceil(share * float64(records)))
	return max(count, bySize), bySize > count
}

var (
	errNoLeader   = errors.New("a partition is offline")
	errTieredSize = errors.New("brokers do not report the size of remote segments")
	errNoSize     = errors.New("a leader does not report the size of its log")
)

// count fills in f.Topics.
func (f *forecaster) count(ctx context.Context, topics []shortenedTopic) {
	var names []string
	for _, t := range topics {
		names = append(names, t.name)
	}
	leaders, leadersErr := f.client.leaderTableFor(ctx, names)
	starts, startsErr := f.client.offsetsFromLeaders(ctx, leaders, EarliestTimestamp, false)
	ends, endsErr := f.client.offsetsFromLeaders(ctx, leaders, LatestTimestamp, false)
	logs := map[string][]*shortenedLog{}
	var all []*shortenedLog
	for _, t := range topics {
		for _, p := range leaders.partitions(t.name) {
			if s, affected := t.on(p.Leader, p.Replicas); affected {
				l := &shortenedLog{Shortening: s, partition: topic.Partition{Topic: t.name, Partition: p.Partition}, leader: p.Leader}
				l.start, l.end = starts.at(t.name, p.Partition), ends.at(t.name, p.Partition)
				logs[t.name], all = append(logs[t.name], l), append(all, l)
			}
		}
	}
	f.findFirstKept(ctx, leaders, all)
	sizesErr := f.findSizes(ctx, all)

	for _, t := range topics {
		switch {
		case len(leaders.partitions(t.name)) == 0:
			err := cmp.Or(leadersErr, error(kerr.UnknownTopicOrPartition))
			if m := leaders[t.name]; m != nil && m.ErrorCode != 0 {
				err = kerr.ErrorForCode(m.ErrorCode)
			}
			f.Topics = append(f.Topics, TopicForecast{Topic: t.name, Records: Unknown, Expired: Unknown, Reason: firstFailure(err)})
		case len(logs[t.name]) > 0:
			f.Topics = append(f.Topics, sumUp(t, logs[t.name], cmp.Or(startsErr, endsErr, errNoLeader), cmp.Or(sizesErr, errNoSize)))
		}
	}
}

// sumUp adds the partitions of a topic. The errors are the reasons for unknown offsets and sizes.
func sumUp(t shortenedTopic, logs []*shortenedLog, offsetsErr, sizesErr error) TopicForecast {
	add := func(sum *int64, n int64) {
		if n == Unknown || *sum == Unknown {
			*sum = Unknown
		} else {
			*sum += n
		}
	}
	sum := TopicForecast{Topic: t.name}
	for _, l := range logs {
		records := max(l.end-l.start, 0)
		if l.start < 0 || l.end < 0 {
			records = Unknown
		}
		if t.tiered {
			l.size, sizesErr = Unknown, errTieredSize
		}
		expired, estimated := l.expired()
		add(&sum.Records, records)
		add(&sum.Expired, expired)
		sum.Estimated = sum.Estimated || estimated
		sum.Compacted = sum.Compacted || l.Compacts
	}
	switch {
	case sum.Records == Unknown:
		sum.Reason = firstFailure(offsetsErr)
	case sum.Expired == Unknown:
		sum.Reason = firstFailure(sizesErr)
	}
	return sum
}

// findFirstKept sets firstKept, with one request to each leader for each time limit.
func (f *forecaster) findFirstKept(ctx context.Context, leaders leaderTable, logs []*shortenedLog) {
	byLimit := map[int64][]*shortenedLog{}
	for _, l := range logs {
		l.firstKept = Unknown
		if l.LimitMs >= 0 && l.end > l.start {
			byLimit[l.LimitMs] = append(byLimit[l.LimitMs], l)
		}
	}
	for _, limitMs := range slices.Sorted(maps.Keys(byLimit)) {
		concerned := leaderTable{}
		for _, l := range byLimit[limitMs] {
			concerned[l.partition.Topic] = leaders[l.partition.Topic]
		}
		oldestKept := max(f.now.UnixMilli()-limitMs, 0) // negative timestamps have other meanings
		found, _ := f.client.offsetsFromLeaders(ctx, concerned, oldestKept, false)
		for _, l := range byLimit[limitMs] {
			l.firstKept = found.at(l.partition.Topic, l.partition.Partition)
		}
	}
}

// findSizes sets size to that of the leader's log, for the logs with a new size limit.
func (f *forecaster) findSizes(ctx context.Context, logs []*shortenedLog) error {
	wanted, brokers := map[topic.Partition]*shortenedLog{}, map[int32]bool{}
	for _, l := range logs {
		l.size = Unknown
		if l.LimitBytes >= 0 && l.end > l.start && l.leader != noLeader {
			wanted[l.partition], brokers[l.leader] = l, true
		}
	}
	if len(wanted) == 0 {
		return nil
	}
	listing, err := f.client.listDirs(ctx, slices.Sorted(maps.Keys(brokers)), slices.SortedFunc(maps.Keys(wanted), topic.Partition.Compare))
	for _, r := range listing.replicas {
		if l := wanted[r.Partition]; l != nil && r.Broker == l.leader && !r.Future {
			l.size = r.Size
		}
	}
	return err
}
