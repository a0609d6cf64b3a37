package web

import "github.com/gregor-kafka/gregor/internal/support/metrics"

// MetadataCurrent reports whether a node's metadata describes the cluster as it is now. A node that has lost the
// controller still regards itself as the leader of partitions that other brokers may have taken over, and regards dead
// brokers as in sync. Collectors therefore omit the gauges that depend on the metadata while it returns false.
type MetadataCurrent func() bool

// ifCurrent ends the help text of those gauges.
const ifCurrent = " Absent while gregor_metadata_current is 0."

var metadataCurrent = gauge("gregor_metadata_current",
	"1 if this node applies the changes of an active controller and is not fenced. At 0, it omits the gauges that depend on the metadata, because they may be stale.")

// MetadataState collects whether the node reports the gauges that depend on the metadata.
func MetadataState(current MetadataCurrent) Collector {
	return func(w *metrics.Writer) { w.Single(metadataCurrent, number(current())) }
}
