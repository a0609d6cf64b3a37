package web

import "github.com/gregor-kafka/gregor/internal/support/metrics"

var (
	descriptorLimit = gauge("gregor_descriptors_limit", "Limit on open file descriptors of the process (ulimit -n).")
	descriptorShare = gauge("gregor_descriptors_share",
		"File descriptors budgeted for each use: connections, segments, http, and a reserve for everything else.", "use")
	descriptorsUsed = gauge("gregor_descriptors_used", "File descriptors in use by connections and by segments.", "use")
)

// A DescriptorUse describes how the file descriptors of the process are budgeted and how many are in use.
type DescriptorUse struct {
	Limit, Reserve, Web          int
	Segments, SegmentsUsed       int
	Connections, ConnectionsUsed int
}

// Descriptors collects the file descriptor budget and its use.
func Descriptors(use func() DescriptorUse) Collector {
	return func(w *metrics.Writer) {
		u := use()
		w.Single(descriptorLimit, int64(u.Limit))
		w.Begin(descriptorShare)
		w.Int(int64(u.Connections), "connections")
		w.Int(int64(u.Segments), "segments")
		w.Int(int64(u.Web), "http")
		w.Int(int64(u.Reserve), "reserve")
		w.Begin(descriptorsUsed)
		w.Int(int64(u.ConnectionsUsed), "connections")
		w.Int(int64(u.SegmentsUsed), "segments")
	}
}
