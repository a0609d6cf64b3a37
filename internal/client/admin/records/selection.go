package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A span is the offsets [start, end) of a partition.
type span struct{ start, end int64 }

// spans holds the offsets to read in each partition.
type spans map[topic.Partition]span

// logOffsets are the offsets of one partition from which its span follows.
type logOffsets struct {
	first, last int64 // of the log; last is math.MaxInt64 if it was not needed
	watermark   int64 // the high watermark, which is after last only while a transaction is open
	from, to    int64 // the results of admin.ListTimeOffsets
}

// logs holds the offsets of the selected partitions.
type logs map[topic.Partition]logOffsets

// readsPastTo reports whether the range ends at a time, and records after the first one at that time may still belong to it.
func (o ConsumeOptions) readsPastTo() bool { return o.times.HasEnd() && !o.AssumeOrdered }

// spans returns the offsets from o.From to o.To, or to the current end.
func (o ConsumeOptions) spans(found logs) spans {
	to := admin.End()
	if o.To != nil && !o.readsPastTo() {
		to = *o.To
	}
	result := make(spans, len(found))
	for p, l := range found {
		result[p] = span{o.From.Resolve(l.first, l.last, l.from), min(l.last, to.Resolve(l.first, l.last, l.to))}
	}
	return result
}

// hidden returns how many offsets an open transaction removes from the span of a partition.
func (o ConsumeOptions) hidden(l logOffsets) int64 {
	end := l.watermark
	if o.To != nil && !o.readsPastTo() {
		end = min(end, o.To.Resolve(l.first, l.watermark, l.to))
	}
	return max(0, end-l.last)
}

// ParsePatterns returns an expression that matches a topic name if any pattern matches all of it, as in Kafka.
func ParsePatterns(patterns []string) (*regexp.Regexp, error) {
	for _, pattern := range patterns {
		if _, err := regexp.Compile(pattern); err != nil {
			return nil, err
		}
	}
	return regexp.Compile("^(?:(?:" + strings.Join(patterns, ")|(?:") + "))$")
}

// subject names the topics in a message.
func (o ConsumeOptions) subject() string {
	switch {
	case o.Pattern != nil:
		return "the topics that match " + strings.Join(o.Topics, ", ")
	case len(o.Topics) == 1:
		return "topic " + o.Topics[0]
	}
	return "topics " + strings.Join(o.Topics, ", ")
}

// partitions returns the selected partitions. A pattern never matches an internal topic.
func (o ConsumeOptions) partitions(ctx context.Context, adm *kadm.Client) ([]topic.Partition, error) {
	names := o.Topics
	if o.Pattern != nil {
		names = nil
	}
	m, err := adm.Metadata(ctx, names...)
	if err != nil {
		return nil, err
	}
	leaders := map[topic.Partition]int32{}
	for _, t := range m.Topics.Sorted() {
		switch {
		case o.Pattern != nil && (t.IsInternal || !topic.IsRegular(t.Topic) || !o.Pattern.MatchString(t.Topic) || t.Err != nil):
			continue
		case errors.Is(t.Err, kerr.UnknownTopicOrPartition):
			return nil, unknownTopicError(ctx, adm, t.Topic)
		case t.Err != nil:
			return nil, fmt.Errorf("topic %s: %w", t.Topic, t.Err)
		case o.Pattern == nil && o.Partitions != nil && int(slices.Max(o.Partitions)) >= len(t.Partitions):
			return nil, noPartitionError(t.Topic, slices.Max(o.Partitions), len(t.Partitions))
		}
		for p, detail := range t.Partitions {
			if o.Partitions == nil || slices.Contains(o.Partitions, p) {
				leaders[topic.Partition{Topic: t.Topic, Partition: p}] = detail.Leader
			}
		}
	}
	if o.onLeaders != nil {
		o.onLeaders(leaders)
	}
	return slices.SortedFunc(maps.Keys(leaders), topic.Partition.Compare), nil
}

func unknownTopicError(ctx context.Context, adm *kadm.Client, name string) error {
	text := "topic " + name + " does not exist"
	all, _ := adm.ListTopics(ctx) // a failure only costs the suggestion
	if nearest, ok := human.Nearest(name, all.Names()); ok {
		text += "; did you mean " + nearest + "?"
	}
	return explained{text, kerr.UnknownTopicOrPartition}
}

// locate returns the offsets of each selected partition. It waits for partitions that have no leader, and for brokers that fail.
func (o ConsumeOptions) locate(ctx context.Context, client *kgo.Client) (logs, error) {
	adm := kadm.NewClient(client)
	return retry(ctx, func() (logs, error) {
		list, err := o.partitions(ctx, adm)
		if err != nil {
			return nil, err
		}
		return o.offsets(ctx, adm, list)
	})
}

// offsets requests what o.From and o.To need in the given partitions. A failure in another partition of their topics is no
// error. It requests end offsets only if they are needed, because a new leader can serve records before it has one.
func (o ConsumeOptions) offsets(ctx context.Context, adm *kadm.Client, list []topic.Partition) (logs, error) {
	found := logs{}
	if len(list) == 0 {
		return found, nil
	}
	var names []string
	for _, p := range list {
		names = append(names, p.Topic)
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	to := *cmp.Or(o.To, new(admin.End()))
	earliest := listed(adm.ListStartOffsets(ctx, names...))
	watermarks := sync.OnceValues(func() (kadm.ListedOffsets, error) { return adm.ListEndOffsets(ctx, names...) })
	stableOffsets := sync.OnceValues(func() (kadm.ListedOffsets, error) { return adm.ListCommittedOffsets(ctx, names...) })
	fromTime, toTime := listed(admin.ListTimeOffsets(ctx, adm, o.From, names...)), listed(admin.ListTimeOffsets(ctx, adm, to, names...))
	for _, p := range list {
		var err error
		l := logOffsets{first: earliest(p, &err), from: fromTime(p, &err), to: toTime(p, &err), last: math.MaxInt64, watermark: math.MaxInt64}
		if o.To != nil || o.Tail > 0 || o.From.NeedsEnd(l.first, l.from) {
			// The high watermark comes first, so that records which arrive between the requests do not count as hidden.
			l.watermark = listed(watermarks())(p, &err)
			l.last = l.watermark
			if o.ReadCommitted {
				l.last = listed(stableOffsets())(p, &err)
				l.watermark = max(l.watermark, l.last)
			}
		}
		found[p] = l
		if err != nil {
			return nil, fmt.Errorf("topic %s partition %d: %w", p.Topic, p.Partition, err)
		}
	}
	return found, nil
}

// listed returns a function that looks up a partition in the result of ListOffsets, and stores any failure in *err. No
// offsets and no error mean that no request was needed.
func listed(offsets kadm.ListedOffsets, requestErr error) func(p topic.Partition, err *error) int64 {
	return func(p topic.Partition, err *error) int64 {
		o, ok := offsets.Lookup(p.Topic, p.Partition)
		switch {
		case ok:
			*err = cmp.Or(*err, o.Err)
		case errors.As(requestErr, new(*kadm.ShardErrors)), requestErr == nil && offsets != nil:
			*err = cmp.Or[error](*err, kerr.LeaderNotAvailable) // the leader has not responded, and may be replaced
		default:
			*err = cmp.Or(*err, requestErr)
		}
		return o.Offset
	}
}

func unknownTopic(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID)
}

// matches reports whether a record passes Filter.
func (o *ConsumeOptions) matches(r *kgo.Record) bool {
	if o.Filter == nil {
		return true
	}
	matched, err := o.Filter(r)
	if err != nil && o.OnFilterError != nil {
		o.OnFilterError(r, err)
	}
	return matched && err == nil
}
