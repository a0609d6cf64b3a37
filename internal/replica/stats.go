package replica

import (
	"iter"
	"slices"
	"sync/atomic"
	"time"
)

// A TopicStat identifies a per-topic counter.
type TopicStat int

// The per-topic counters. Append updates MessagesIn and BytesIn. Package api updates the others, once for each
// partition in a request, as Kafka does.
const (
	MessagesIn TopicStat = iota // appended records, including those of coordinators
	BytesIn
	ProduceRequests
	FailedProduceRequests
	ProduceConversions // record sets converted to the log's format
	BytesRejected      // bytes of record sets that are too large
	InvalidMagic       // record sets in a format that the request version does not allow
	InvalidCRC
	FetchRequests
	BytesOut
	FailedFetchRequests
	FetchConversions        // batches that were converted for old clients
	InvalidOffsetOrSequence // record sets that violate other record or producer rules
	ShareFetchRequests
	FailedShareFetchRequests
	ShareAcknowledgeRequests
	FailedShareAcknowledgeRequests
	RemoteFetchRequests // reads from tiered storage; Partition.Read and Fetch update these three
	RemoteFetchBytes
	RemoteFetchErrors
	NumTopicStats
)

// TopicStats counts the traffic of a topic's partitions on this broker since startup or topic creation. (Kafka class
// BrokerTopicMetrics.)
type TopicStats [NumTopicStats]atomic.Int64

// Add adds n to a counter.
func (s *TopicStats) Add(stat TopicStat, n int) { s[stat].Add(int64(n)) }

// addAll adds all counters of o to s.
func (s *TopicStats) addAll(o *TopicStats) {
	for i := range s {
		if n := o[i].Load(); n != 0 {
			s[i].Add(n)
		}
	}
}

func (s *TopicStats) addTopic(t *Topic) {
	for shard := range t.stats.All {
		s.addAll(shard)
	}
}

// StatsOf returns the counters to which the traffic of a partition is added. The partition does not have to exist.
func (t *Topic) StatsOf(partition int32) *TopicStats { return t.stats.Of(uint32(partition)) }

// Total returns a counter of the whole topic.
func (t *Topic) Total(stat TopicStat) (n int64) {
	for shard := range t.stats.All {
		n += shard[stat].Load()
	}
	return n
}

// Topics yields the topics that this broker hosts, in no particular order.
func (m *Manager) Topics() iter.Seq[*Topic] { return m.topics.all }

// Stats returns the totals of all topics, including deleted ones.
func (m *Manager) Stats() *TopicStats {
	sum := &TopicStats{}
	sum.addAll(&m.deletedStats)
	for t := range m.topics.all {
		sum.addTopic(t)
	}
	return sum
}

// DelayedFetches returns the number of fetches that are waiting for more bytes.
func (m *Manager) DelayedFetches() int { return int(m.delayedFetches.Load()) }

// DelayedProduces returns the number of produce acknowledgements that are waiting for the high watermark, counted per
// partition.
func (m *Manager) DelayedProduces() (n int) {
	m.Partitions(func(p *Partition) { n += p.produces.Len() })
	return max(0, n-int(m.delayedDeletes.Load())) // DeleteRecords waits on the same lists
}

// An Event identifies a per-broker counter.
type Event int

// The per-broker counters. The ISR counters cover the partitions that this broker leads. The election counters cover
// the whole cluster.
const (
	ISRShrinks Event = iota
	ISRExpands
	FailedISRUpdates
	LeaderElections
	UncleanLeaderElections
	LossyLeaderElections // the unclean ones that may have lost committed records
	SegmentsRepaired
	RemoteStateLoads // by followers that start after the records in remote storage
	FailedRemoteStateLoads
	NumEvents
)

// Count returns how often an event has occurred since startup.
func (m *Manager) Count(e Event) int64 { return m.events[e].Load() }

// A Lag is how far a follower lags behind this broker.
type Lag struct {
	Records int64         // summed over all partitions
	Time    time.Duration // since it was last caught up, or since the election, in the worst partition
}

// Lags returns the lag of each follower of this broker, by broker ID. A follower that has not fetched yet lacks all
// records, or only the uncommitted ones if it is in the ISR.
func (m *Manager) Lags() map[int32]Lag {
	lags := map[int32]Lag{}
	m.Partitions(func(p *Partition) {
		p.followers.Lock()
		defer p.followers.Unlock()
		log := p.log.Load()
		s := p.State()
		if log == nil || s.leadership == nil {
			return
		}
		v := p.fullView(log, log.Offsets())
		for _, r := range s.leadership.followers {
			lag := lags[r.ID]
			has := max(r.LogEnd, v.LogStart) // LogEnd is -1 until the follower has fetched
			if slices.Contains(s.ISR, r.ID) {
				has = max(has, v.HW)
			}
			if has < v.End {
				lag.Records += v.End - has
				sinceMs := max(r.lastCaughtUpMs(), s.leadership.sinceMs)
				lag.Time = max(lag.Time, time.Duration(v.NowMs-sinceMs)*time.Millisecond)
			}
			lags[r.ID] = lag
		}
	})
	return lags
}
