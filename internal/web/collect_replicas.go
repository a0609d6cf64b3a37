package web

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

var (
	partitionCount = gauge("kafka_server_replicamanager_partitioncount",
		"Partitions that have a replica on this broker.")
	leaderCount     = gauge("kafka_server_replicamanager_leadercount", "Partitions that this broker leads."+ifCurrent)
	offlineReplicas = gauge("kafka_server_replicamanager_offlinereplicacount",
		"Offline replicas on this broker: their log directory failed, or their log could not be opened.")
	underReplicated = gauge("kafka_server_replicamanager_underreplicatedpartitions",
		"Under-replicated partitions led by this broker: their ISR is smaller than their replication factor, which excludes replicas that are being added."+ifCurrent)
	underMinISR = gauge("kafka_server_replicamanager_underminisrpartitioncount",
		"Partitions led by this broker whose ISR is smaller than min.insync.replicas. They reject acks=all."+ifCurrent)
	atMinISR = gauge("kafka_server_replicamanager_atminisrpartitioncount",
		"Partitions led by this broker whose ISR size equals min.insync.replicas. Losing one more replica makes them reject acks=all."+ifCurrent)

	partitionUnderReplicated = gauge("kafka_cluster_partition_underreplicated",
		"1 if this broker leads the partition and it is under-replicated, otherwise 0."+ifCurrent, "topic", "partition")
	partitionISR = gauge("kafka_cluster_partition_insyncreplicascount",
		"ISR size of the partition if this broker leads it, otherwise 0."+ifCurrent, "topic", "partition")
	partitionReplicas = gauge("kafka_cluster_partition_replicascount",
		"Number of replicas of the partition if this broker leads it, otherwise 0."+ifCurrent, "topic", "partition")
	partitionUnderMinISR = gauge("kafka_cluster_partition_underminisr",
		"1 if this broker leads the partition and its ISR is smaller than min.insync.replicas, otherwise 0."+ifCurrent, "topic", "partition")
	partitionAtMinISR = gauge("kafka_cluster_partition_atminisr",
		"1 if this broker leads the partition and its ISR size equals min.insync.replicas, otherwise 0."+ifCurrent, "topic", "partition")

	replicaEvents = [replica.NumEvents]*metrics.Family{
		replica.ISRShrinks: counter("kafka_server_replicamanager_isrshrinks_total",
			"ISR shrinks of partitions led by this broker."),
		replica.ISRExpands: counter("kafka_server_replicamanager_isrexpands_total",
			"ISR expansions of partitions led by this broker."),
		replica.FailedISRUpdates: counter("kafka_server_replicamanager_failedisrupdates_total",
			"ISR updates (AlterPartition) that the controller rejected or did not respond to."),
		replica.LeaderElections: counter("gregor_leader_elections_total",
			"Partition leader changes in the cluster."),
		replica.UncleanLeaderElections: counter("kafka_controller_controllerstats_uncleanleaderelections_total",
			"Unclean leader elections, in which the new leader may have lacked committed records."),
		replica.LossyLeaderElections: counter("gregor_lossy_leader_elections_total",
			"Unclean leader elections that could not compare all replicas, or that found committed records missing. A crash of all nodes that loses nothing does not count."),
		replica.SegmentsRepaired: counter("gregor_segments_healed_total",
			"Corrupt segments that were repaired with batches from other replicas."),
		replica.RemoteStateLoads: counter("kafka_server_brokertopicmetrics_buildremotelogauxstaterequests_total",
			"Attempts of followers to load the leader epochs and the producer snapshot of a remote segment."),
		replica.FailedRemoteStateLoads: counter("kafka_server_brokertopicmetrics_buildremotelogauxstateerrors_total",
			"Failed attempts of followers to continue after a remote segment."),
	}
	lagRecords = gauge("gregor_follower_lag_records",
		"Records that a follower has not replicated yet, summed over the partitions led by this broker."+ifCurrent, "follower")
	lagSeconds = gauge("gregor_follower_lag_seconds",
		"Time since a follower was last caught up; the maximum over the partitions led by this broker."+ifCurrent, "follower")

	purgatorySize = gauge("kafka_server_delayedoperationpurgatory_purgatorysize",
		"Delayed requests in the purgatory. A fetch counts once for each partition that it waits for.", "delayedoperation")
	purgatoryOperations = gauge("kafka_server_delayedoperationpurgatory_numdelayedoperations",
		"Delayed requests in the purgatory.", "delayedoperation")
	sessionCount = gauge("kafka_server_fetchsessioncache_numincrementalfetchsessions",
		"Incremental fetch sessions in the cache.")
	sessionPartitions = gauge("kafka_server_fetchsessioncache_numincrementalfetchpartitionscached",
		"Partitions in the cached fetch sessions.")
	sessionEvictions = counter("kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total",
		"Fetch sessions evicted from the cache.")
)

// A replicaState is a snapshot of the values that are reported for one hosted partition.
type replicaState struct {
	partition             topic.Partition
	replicas, isr, minISR int32 // 0 unless this broker is the leader
	waitingFetch          int32
	leading, offline      bool
	underReplicated       bool // false unless this broker is the leader
}

func (s *replicaState) underMinISR() bool { return s.isr < s.minISR }

func (s *replicaState) atMinISR() bool { return s.leading && s.isr == s.minISR }

func stateOf(p *replica.Partition) replicaState {
	state := p.State()
	log, err := p.Log()
	s := replicaState{partition: p.ID(), waitingFetch: int32(p.Waiting()), leading: state.Leading, offline: err != nil}
	if s.leading {
		s.replicas, s.isr = int32(len(state.Replicas())), int32(len(state.ISR))
		s.underReplicated = state.UnderReplicated()
	}
	if s.leading && !s.offline {
		s.minISR = int32(state.RequiredISR(log.MinInsyncReplicas()))
	}
	return s
}

// Replicas collects the replication, traffic and fetch session metrics of the partitions that this broker hosts.
func Replicas(m *replica.Manager, sessions *replica.Sessions, limits SeriesLimits, current MetadataCurrent) Collector {
	var previous atomic.Int64 // the number of partitions in the previous scrape
	return func(w *metrics.Writer) {
		topics := slices.SortedFunc(m.Topics(), func(a, b *replica.Topic) int { return cmp.Compare(a.Name, b.Name) })
		states := make([]replicaState, 0, previous.Load())
		for _, t := range topics {
			for p := range t.Partitions {
				states = append(states, stateOf(p))
			}
		}
		previous.Store(int64(len(states)))
		w.Single(partitionCount, int64(len(states)))
		w.Single(offlineReplicas, countReplicas(states, func(s *replicaState) bool { return s.offline }))
		if current() {
			writeLeaderCounts(w, states)
			writePartitions(w, firstPartitions(states, limits))
			writeFollowerLag(w, m)
		}
		writeTopics(w, m.Stats(), topics)
		for event, family := range replicaEvents {
			w.Single(family, m.Count(replica.Event(event)))
		}
		writePurgatory(w, m, states)
		stats := sessions.Stats()
		w.Single(sessionCount, int64(stats.Sessions))
		w.Single(sessionPartitions, int64(stats.Partitions))
		w.Single(sessionEvictions, stats.Evictions)
	}
}

func countReplicas(states []replicaState, holds func(*replicaState) bool) (n int64) {
	for i := range states {
		n += number(holds(&states[i]))
	}
	return n
}

func writeLeaderCounts(w *metrics.Writer, states []replicaState) {
	w.Single(leaderCount, countReplicas(states, func(s *replicaState) bool { return s.leading }))
	w.Single(underReplicated, countReplicas(states, func(s *replicaState) bool { return s.underReplicated }))
	w.Single(underMinISR, countReplicas(states, (*replicaState).underMinISR))
	w.Single(atMinISR, countReplicas(states, (*replicaState).atMinISR))
}

func writePartitions(w *metrics.Writer, states []replicaState) {
	each := eachPartition(w, states, func(s *replicaState) topic.Partition { return s.partition })
	each(partitionReplicas, func(s *replicaState) int64 { return int64(s.replicas) })
	each(partitionISR, func(s *replicaState) int64 { return int64(s.isr) })
	each(partitionUnderReplicated, func(s *replicaState) int64 { return number(s.underReplicated) })
	each(partitionUnderMinISR, func(s *replicaState) int64 { return number(s.underMinISR()) })
	each(partitionAtMinISR, func(s *replicaState) int64 { return number(s.atMinISR()) })
}

func writePurgatory(w *metrics.Writer, m *replica.Manager, states []replicaState) {
	waiting := 0
	for i := range states {
		waiting += int(states[i].waitingFetch)
	}
	produces := int64(m.DelayedProduces())
	w.Begin(purgatorySize)
	w.Int(int64(waiting), "Fetch")
	w.Int(produces, "Produce")
	w.Begin(purgatoryOperations)
	w.Int(int64(m.DelayedFetches()), "Fetch")
	w.Int(produces, "Produce")
}

func writeFollowerLag(w *metrics.Writer, m *replica.Manager) {
	lags := m.Lags()
	followers := slices.Sorted(maps.Keys(lags))
	w.Begin(lagRecords)
	for _, id := range followers {
		w.Int(lags[id].Records, strconv.Itoa(int(id)))
	}
	w.Begin(lagSeconds)
	for _, id := range followers {
		w.Float(lags[id].Time.Seconds(), strconv.Itoa(int(id)))
	}
}
