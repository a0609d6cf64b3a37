package web

import (
	"context"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/txn"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

// coordinatorTimeout is how long a scrape waits for a coordinator that is blocked on the disk.
const coordinatorTimeout = 400 * time.Millisecond

const groupMetrics = "kafka_coordinator_group_groupmetadatamanager_"

var (
	groupCount    = gauge(groupMetrics+"numgroups", "Groups that this broker coordinates."+ifCurrent)
	groupOffsets  = gauge(groupMetrics+"numoffsets", "Committed offsets of the groups that this broker coordinates."+ifCurrent)
	groupsByState = [group.Dead + 1]*metrics.Family{
		group.Empty:               stateFamily(group.Empty),
		group.PreparingRebalance:  stateFamily(group.PreparingRebalance),
		group.CompletingRebalance: stateFamily(group.CompletingRebalance),
		group.Stable:              stateFamily(group.Stable),
		group.Dead:                stateFamily(group.Dead),
	}
	consumerGroups = gauge("kafka_server_group_coordinator_metrics_consumer_group_count",
		"Groups that use the consumer protocol (KIP-848), by state."+ifCurrent, "state")
	streamsGroups = gauge("kafka_server_group_coordinator_metrics_streams_group_count",
		"Groups that use the streams protocol (KIP-1071), by state."+ifCurrent, "state")
	shareGroups  = gauge("kafka_server_group_coordinator_metrics_share_group_count", "Share groups (KIP-932), by state."+ifCurrent, "state")
	groupMembers = gauge("gregor_group_members", "Members of the groups that this broker coordinates."+ifCurrent)
	groupShards  = gauge("gregor_group_coordinator_partitions",
		"Partitions of __consumer_offsets that this broker leads."+ifCurrent)
	groupLoading = gauge("gregor_group_coordinator_partitions_loading",
		"Partitions of __consumer_offsets that this broker leads and is still loading."+ifCurrent)
	groupUnresponsive = gauge("gregor_group_coordinator_partitions_unresponsive",
		"Partitions of __consumer_offsets whose groups are missing from this scrape, because their coordinator was busy or waiting for the disk."+ifCurrent)
	rebalanceTimes = histogram("gregor_group_rebalance_seconds",
		"Time from the event that triggered a rebalance until the group was Stable or Empty.")

	transactionsOpen  = gauge("gregor_transactions_open", "Open transactions that this broker coordinates."+ifCurrent)
	transactionOldest = gauge("gregor_transaction_oldest_seconds",
		"Age of the oldest open transaction that this broker coordinates. An open transaction blocks read_committed consumers of its partitions."+ifCurrent)
	transactionTimes = histogram("gregor_transaction_seconds",
		"Time from adding the first partition to a transaction until its last marker was written.", "result")
)

func stateFamily(s group.State) *metrics.Family {
	return gauge(groupMetrics+"numgroups"+strings.ToLower(s.String()), "Classic groups in the state "+s.String()+"."+ifCurrent)
}

func writeGroupCounts(w *metrics.Writer, stats *group.Stats) {
	w.Single(groupCount, int64(stats.NumGroups()))
	w.Single(groupOffsets, int64(stats.Offsets))
	for state, f := range groupsByState {
		if f != nil {
			w.Single(f, int64(stats.Groups[state]))
		}
	}
	w.Begin(consumerGroups)
	for _, state := range []group.State{group.Empty, group.Assigning, group.Reconciling, group.Stable} {
		w.Int(int64(stats.ConsumerGroups[state]), strings.ToLower(state.String()))
	}
	w.Begin(streamsGroups)
	for _, state := range []group.State{group.Empty, group.Assigning, group.Reconciling, group.Stable, group.NotReady} {
		w.Int(int64(stats.StreamsGroups[state]), strings.ToLower(state.String()))
	}
	w.Begin(shareGroups)
	for _, state := range []group.State{group.Empty, group.Stable} {
		w.Int(int64(stats.ShareGroups[state]), state.String()) // in Kafka, only these states are capitalized
	}
	w.Single(groupMembers, int64(stats.Members))
	w.Single(groupShards, int64(stats.Shards))
	w.Single(groupLoading, int64(stats.Loading))
	w.Single(groupUnresponsive, int64(stats.Unresponsive))
}

// Transactions collects the metrics of the transaction coordinator.
func Transactions(c *txn.Coordinator, current MetadataCurrent) Collector {
	return func(w *metrics.Writer) {
		if current() {
			writeOpenTransactions(w, c)
		}
		w.Begin(transactionTimes)
		w.Histogram(&c.Times.Committed, "commit")
		w.Histogram(&c.Times.Aborted, "abort")
	}
}

// writeOpenTransactions writes nothing while the coordinator is loading or blocked.
func writeOpenTransactions(w *metrics.Writer, c *txn.Coordinator) {
	ctx, cancel := context.WithTimeout(context.Background(), coordinatorTimeout)
	defer cancel()
	open, err := c.List(ctx, func(x *txn.Transaction) bool { return len(x.Partitions) > 0 })
	if err != nil {
		return
	}
	var oldest time.Duration
	for _, x := range open {
		oldest = max(oldest, time.Since(time.UnixMilli(x.StartMs)))
	}
	w.Single(transactionsOpen, int64(len(open)))
	w.Single(transactionOldest, int64(oldest.Seconds()))
}
