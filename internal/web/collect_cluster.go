package web

import (
	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/quorum"
)

const controllerMetrics = "kafka_controller_kafkacontroller_"

var (
	activeController  = gauge(controllerMetrics+"activecontrollercount", "1 on the broker that is the controller.")
	topicCount        = gauge(controllerMetrics+"globaltopiccount", "Topics of the cluster.")
	globalPartitions  = gauge(controllerMetrics+"globalpartitioncount", "Partitions of the cluster.")
	offlinePartitions = gauge(controllerMetrics+"offlinepartitionscount", "Partitions that have no leader.")
	imbalance         = gauge(controllerMetrics+"preferredreplicaimbalancecount", "Partitions that another than their first replica leads.")
	reassigning       = gauge("kafka_server_replicamanager_reassigningpartitions", "Partitions led here that are being moved.")
	activeBrokers     = gauge(controllerMetrics+"activebrokercount", "Brokers that serve.")
	fencedBrokers     = gauge(controllerMetrics+"fencedbrokercount", "Brokers that are registered and do not serve.")
	metadataOffset    = gauge("gregor_metadata_offset", "Last record of the cluster's metadata that this broker has.")

	quorumLeader = gauge("kafka_server_raft_metrics_current_leader", "Node that leads the metadata log, -1 when this one knows of none.")
	quorumEpoch  = gauge("kafka_server_raft_metrics_current_epoch", "Epoch of the metadata log: it grows with each election.")
	electionTime = gauge("gregor_quorum_election_seconds", "Time without a controller before this node last became it.")
	quorumLogEnd = gauge("kafka_server_raft_metrics_log_end_offset", "Where this node's copy of the metadata log ends.")
)

// Cluster collects what the metadata says, and who leads its log.
func Cluster(nodeID int32, q *quorum.Quorum) Collector {
	return func(w *metrics.Writer) {
		img, leader := q.Image(), q.Leader()
		var offline, imbalanced, moving, active, fenced int64
		for t := range img.Topics() {
			for _, p := range t.Partitions {
				offline += number(p.Leader < 0)
				imbalanced += number(len(p.Replicas) > 0 && p.Leader != p.Replicas[0])
				moving += number(p.Leader == nodeID && len(p.AddingReplicas)+len(p.RemovingReplicas) > 0)
			}
		}
		for _, b := range img.Brokers() {
			active += number(b.Active())
			fenced += number(b.Fenced)
		}
		w.Single(activeController, number(q.Leads()))
		w.Single(topicCount, int64(img.NumTopics()))
		w.Single(globalPartitions, int64(img.NumPartitions()))
		w.Single(offlinePartitions, offline)
		w.Single(imbalance, imbalanced)
		w.Single(reassigning, moving)
		w.Single(activeBrokers, active)
		w.Single(fencedBrokers, fenced)
		w.Single(metadataOffset, img.Offset)
		w.Single(quorumLeader, int64(leader.ID))
		w.Single(quorumEpoch, int64(leader.Epoch))
		w.Single(quorumLogEnd, q.NextOffset())
		w.Begin(electionTime)
		w.Float(q.ElectionTime().Seconds())
	}
}
