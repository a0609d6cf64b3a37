package web

import (
	"strconv"

	"github.com/gregor-kafka/gregor/internal/buildinfo"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

var (
	brokerState = gauge("kafka_server_kafkaserver_brokerstate",
		"State of the broker: 1 starting, 2 loading logs (recovery), 3 running, 7 shutting down.")
	brokerInfo = gauge("gregor_info",
		"Always 1. The labels identify the version, cluster and node.", "version", "cluster_id", "node_id")
	ready = gauge("gregor_ready", "1 if the node is ready (/health returns 200), otherwise 0.")
)

// Broker collects the identity of a broker and its state.
func Broker(clusterID string, nodeID int32, health func() Health) Collector {
	version := buildinfo.Read().Version
	return func(w *metrics.Writer) {
		h := health()
		w.Single(brokerState, int64(h.State))
		w.Begin(ready)
		w.Bool(h.Ready())
		writeProblems(w, h.Problems)
		w.Begin(brokerInfo)
		w.Int(1, version, clusterID, strconv.Itoa(int(nodeID)))
	}
}
