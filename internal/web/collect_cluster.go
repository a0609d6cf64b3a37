package web

import (
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

const (
	controllerMetrics = "kafka_controller_kafkacontroller_"
	ifController      = " Reported by the active controller, and by other nodes while they know it and gregor_metadata_current is 1."
)

var (
	activeController  = gauge(controllerMetrics+"activecontrollercount", "1 on the active controller, otherwise 0.")
	topicCount        = gauge(controllerMetrics+"globaltopiccount", "Topics in the cluster."+ifController)
	globalPartitions  = gauge(controllerMetrics+"globalpartitioncount", "Partitions in the cluster."+ifController)
	offlinePartitions = gauge(controllerMetrics+"offlinepartitionscount",
		"Offline partitions: partitions in the cluster that have no leader."+ifController)
	imbalance = gauge(controllerMetrics+"preferredreplicaimbalancecount",
		"Partitions whose leader is not the preferred replica."+ifController)
	reassigning = gauge("kafka_server_replicamanager_reassigningpartitions",
		"Partitions led by this broker that are being reassigned."+ifController)
	activeBrokers = gauge(controllerMetrics+"activebrokercount",
		"Registered brokers that are neither fenced nor in controlled shutdown."+ifController)
	fencedBrokers  = gauge(controllerMetrics+"fencedbrokercount", "Registered brokers that are fenced."+ifController)
	metadataOffset = gauge("gregor_metadata_offset", "Offset of the last metadata record that this node has applied.")

	quorumLeader = gauge("kafka_server_raft_metrics_current_leader",
		"ID of the leader of the metadata quorum; -1 if this node knows of no leader, or has not heard from it within controller.quorum.fetch.timeout.ms.")
	quorumEpoch = gauge("kafka_server_raft_metrics_current_epoch",
		"Current epoch of the metadata quorum. It increases with each election.")
	electionTime = gauge("gregor_quorum_election_seconds",
		"How long the quorum had no active controller before this node last became the active controller.")
	quorumLogEnd = gauge("kafka_server_raft_metrics_log_end_offset",
		"Log end offset of this node's copy of the metadata log.")
)

// Cluster collects metrics from the cluster metadata and the state of the metadata quorum. The active controller's
// metadata is current even while the broker on the same node is fenced.
func Cluster(nodeID int32, q *quorum.Quorum, current MetadataCurrent) Collector {
	return func(w *metrics.Writer) {
		img, leader, leads := q.Image(), q.PresentLeader(), q.Leads()
		if leads || leader.ID >= 0 && current() {
			writeClusterCounts(w, img, nodeID)
		}
		w.Single(activeController, number(leads))
		w.Single(metadataOffset, img.Offset)
		w.Single(quorumLeader, int64(leader.ID))
		w.Single(quorumEpoch, int64(leader.Epoch))
		w.Single(quorumLogEnd, q.NextOffset())
		w.Begin(electionTime)
		w.Float(q.ElectionTime().Seconds())
	}
}

func writeClusterCounts(w *metrics.Writer, img *metadata.Image, nodeID int32) {
	var active, fenced int64
	for _, b := range img.Brokers() {
		active += number(b.Active())
		fenced += number(b.Fenced)
	}
	w.Single(topicCount, int64(img.NumTopics()))
	w.Single(globalPartitions, int64(img.NumPartitions()))
	w.Single(offlinePartitions, int64(img.LeaderCounts().Leaderless))
	w.Single(imbalance, int64(img.LeaderCounts().Imbalanced))
	w.Single(reassigning, int64(img.ReplicaCounts(nodeID).Reassigning))
	w.Single(activeBrokers, active)
	w.Single(fencedBrokers, fenced)
}
