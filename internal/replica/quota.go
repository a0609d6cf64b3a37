package replica

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// throttleRecheck limits how long a throttled fetch waits before it is checked again. The rate, the topic's list of
// throttled replicas and the ISR can each end the throttling, and a debt at a low rate can last for hours.
const throttleRecheck = 500 * time.Millisecond

// SetThrottles limits the bytes per second that this broker sends to followers and fetches from leaders (KIP-73; Kafka
// class ReplicationQuotaManager). The limits apply to out-of-sync replicas that their topic lists as throttled. In-sync
// replicas are neither throttled nor counted.
func (m *Manager) SetThrottles(leader, follower int64) {
	m.leaderQuota.SetRate(float64(max(leader, 1))) // 0 would be no limit
	m.followerQuota.SetRate(float64(max(follower, 1)))
}

// throttlesFollower reports whether the leader quota applies to a follower's fetches of the partition.
func (p *Partition) throttlesFollower(id int32) bool {
	return p.throttles(id, "leader.replication.throttled.replicas", &p.topic.leaderThrottled)
}

// withholdsFrom reports whether the leader quota keeps the partition's records from a follower now. A follower that is
// about to join the ISR is exempt: the high watermark waits for it, so acks=all producers would wait for the quota too.
func (p *Partition) withholdsFrom(id int32, log *commitlog.Log) bool {
	if !p.throttlesFollower(id) || p.topic.manager.leaderQuota.Debt() <= 0 {
		return false
	}
	v := p.fullView(log, log.Offsets())
	p.followers.Lock()
	defer p.followers.Unlock()
	s := p.State()
	r := s.follower(id)
	return r == nil || !s.isAboutToJoin(r, &v)
}

// waitsForQuota reports whether a partition leaves the fetches while the fetcher's quota is exceeded. It is the
// follower's side of withholdsFrom. The follower cannot see whether it is about to join the ISR, but that begins with a
// response that brings it up to the high watermark, and lasts for at most replica.lag.time.max.ms.
func (f *fetcher) waitsForQuota(w *followedPartition, nowMs int64) bool {
	return f.throttles(w) && nowMs >= w.mayJoinUntilMs
}

// throttlesOwnFetch reports whether the follower quota applies to this broker's fetches of the partition.
func (p *Partition) throttlesOwnFetch() bool {
	return p.throttles(p.topic.manager.o.NodeID, "follower.replication.throttled.replicas", &p.topic.followerThrottled)
}

// throttles reports whether follower is out of sync, and the topic config key lists this broker's replica. parsed
// caches that list.
func (p *Partition) throttles(follower int32, key string, parsed *atomic.Pointer[throttledReplicas]) bool {
	if slices.Contains(p.State().ISR, follower) {
		// Throttling an in-sync replica would delay acks=all producers.
		return false
	}
	m := p.topic.manager
	text := m.Image().TopicConfigs(p.topic.Name)[key]
	if text == "" {
		return false
	}
	list := parsed.Load()
	if list == nil || list.text != text { // the config has changed since it was parsed
		list = parseThrottled(text, m.o.NodeID)
		parsed.Store(list)
	}
	return list.all || list.partitions[p.ID().Partition]
}

// throttledReplicas is the set of partitions that a topic's throttled replica list names for this broker.
type throttledReplicas struct {
	text       string
	all        bool
	partitions map[int32]bool
}

// parseThrottled parses "*" or a comma-separated list of partition:broker pairs.
func parseThrottled(text string, node int32) *throttledReplicas {
	list := &throttledReplicas{text: text, all: strings.TrimSpace(text) == "*", partitions: map[int32]bool{}}
	for item := range strings.SplitSeq(text, ",") {
		partition, broker, _ := strings.Cut(strings.TrimSpace(item), ":")
		if n, err := strconv.ParseInt(partition, 10, 32); err == nil && broker == strconv.Itoa(int(node)) {
			list.partitions[int32(n)] = true
		}
	}
	return list
}

// chargeLeaderQuota charges the bytes that a follower reads from throttled partitions.
func (m *Manager) chargeLeaderQuota(follower int32, parts []*FetchPartition) {
	for _, f := range parts {
		if size := f.Result.Read.Slice.Size(); size > 0 && f.partition.throttlesFollower(follower) {
			m.leaderQuota.Charge(size)
		}
	}
}
