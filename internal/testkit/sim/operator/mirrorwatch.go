package operator

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	watchInterval = 1500 * time.Millisecond
	watchTimeout  = 300 * time.Millisecond

	// zeroLagMax is how long a lag of zero may be stale. An offset of the source counts as known for 15 seconds.
	zeroLagMax = 18 * time.Second
)

// A watchedCopy is what a consumer has seen of a partition at the target.
type watchedCopy struct {
	served map[entry]bool // since the last audit, and in it
	next   int64          // negative to continue at the log start
}

func (m *mirrorRun) copyOf(p topic.Partition) *watchedCopy {
	if m.copies[p] == nil {
		m.copies[p] = &watchedCopy{served: map[entry]bool{}, next: -1}
	}
	return m.copies[p]
}

func (c *watchedCopy) add(v *logView) {
	for _, e := range v.entries {
		c.served[e] = true
	}
	c.next = v.end
}

// servedMarker returns the served marker that has ended the transaction of e. Compaction may since have removed both.
func (c *watchedCopy) servedMarker(e entry) entry {
	entries := slices.SortedFunc(maps.Keys(c.served), func(a, b entry) int { return cmp.Compare(a.offset, b.offset) })
	return (&logView{entries: entries}).marker(e)
}

// pass lets time pass, while a consumer and the operator watch the target.
func (m *mirrorRun) pass(d time.Duration) {
	for until := time.Now().Add(d); time.Now().Before(until); {
		time.Sleep(min(watchInterval, time.Until(until)))
		m.watchCopies()
		m.watchStatus()
	}
}

func (m *mirrorRun) watchCopies() {
	ctx, cancel := context.WithTimeout(m.target.ctx, watchTimeout)
	defer cancel()
	for _, p := range m.partitions() {
		c := m.copyOf(p)
		v, err := m.target.read(ctx, p, c.next)
		if err == nil {
			c.add(v)
		} else if errors.Is(err, kerr.OffsetOutOfRange) {
			c.next = -1
		}
	}
}

// watchStatus checks the leader epochs and the lag that a random broker of the target reports.
func (m *mirrorRun) watchStatus() {
	n := pick(m.rng, m.target.nodes)
	if ready(n) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(m.target.ctx, watchTimeout)
	defer cancel()
	m.watchEpochs(ctx, n)
	asked := time.Now()
	resp, err := sendCommand(ctx, m.target.operator.brokers[n.id-1], mirroring.Request{Action: mirroring.Describe, Name: m.name})
	if err == nil {
		m.checkLag(resp.Mirrors[0].Topics, asked)
	}
}

// statuses returns the status of each partition of some topics.
func statuses(topics []mirroring.Topic) map[topic.Partition]mirroring.Partition {
	all := map[topic.Partition]mirroring.Partition{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			all[topic.Partition{Topic: t.Name, Partition: p.Partition}] = p
		}
	}
	return all
}

// checkLag compares each lag of zero with the acknowledgements and the target's disks.
func (m *mirrorRun) checkLag(topics []mirroring.Topic, asked time.Time) {
	for p, s := range statuses(topics) {
		if s.Lag.Records == nil || *s.Lag.Records > 0 || s.State == mirroring.Promoting || s.State == mirroring.Promoted {
			continue
		}
		if !m.unreachableSince.IsZero() && asked.Sub(m.unreachableSince) > zeroLagMax {
			m.violate("%v has a lag of zero, although the source has been unreachable for %v", p, asked.Sub(m.unreachableSince))
		}
		want, end := m.load.endBefore(p, asked.Add(-zeroLagMax)), m.copyOf(p).next
		if end >= want {
			continue
		}
		for _, v := range m.target.scanLogs(p) {
			end = max(end, v.end)
		}
		if end < want && want > m.deletedBefore(p) {
			m.violate("%v has a lag of zero, but ends at offset %d; the source had reached %d more than %v ago", p, end, want, zeroLagMax)
		}
	}
}

// An epochKey identifies a partition as one broker describes it.
type epochKey struct {
	host      string
	topicID   [16]byte
	partition topic.Partition
}

// epochsAt returns the leader epochs in a broker's metadata, without a host in their keys.
func (s *site) epochsAt(ctx context.Context, n *node) map[epochKey]int32 {
	epochs := map[epochKey]int32{}
	topics, _ := s.topicsAt(ctx, n) // a broker that is unavailable shows no epoch
	for _, t := range topics {
		for _, p := range t.Partitions {
			epochs[epochKey{topicID: t.TopicID, partition: topic.Partition{Topic: *t.Topic, Partition: p.Partition}}] = p.LeaderEpoch
		}
	}
	return epochs
}

func (s *site) topicsAt(ctx context.Context, n *node) ([]kmsg.MetadataResponseTopic, error) {
	resp, err := s.operator.brokers[n.id-1].Request(ctx, kmsg.NewPtrMetadataRequest(), 12)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.MetadataResponse).Topics, nil
}

// watchEpochs checks that no leader epoch of a broker of the target has decreased.
func (m *mirrorRun) watchEpochs(ctx context.Context, n *node) {
	for key, epoch := range m.target.epochsAt(ctx, n) {
		key.host = n.host
		if epoch < m.targetEpochs[key] {
			m.violate("the leader epoch of %v at %v has decreased from %d to %d", key.partition, n, m.targetEpochs[key], epoch)
		}
		m.targetEpochs[key] = epoch
	}
}

// recordSourceEpochs stores the highest leader epochs that clients may have seen at the source.
func (m *mirrorRun) recordSourceEpochs() {
	for _, n := range m.source.serving() {
		for key, epoch := range m.source.epochsAt(m.source.ctx, n) {
			m.sourceEpochs[key] = max(m.sourceEpochs[key], epoch)
		}
	}
}
