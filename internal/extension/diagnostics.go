package extension

import "time"

// DiagnosticsTag is the tagged field with which `gregor support-bundle` collects the state of a node's process.
const DiagnosticsTag = 10_700

var _ = declare(Entry{
	Kind: TaggedField, In: "DescribeCluster", Number: DiagnosticsTag, Permission: alterCluster,
	Codec:   "request: JSON (`extension.DiagnosticsQuery`); response: the node's ID as an INT32, and then the item in gzip format",
	Purpose: "a node's health, metrics and profiles, for `gregor support-bundle`",
})

// A DiagnosticsItem is one part of the state of a node's process.
type DiagnosticsItem string

// The items. None of them has the contents of memory.
const (
	NodeHealth       DiagnosticsItem = "health"     // JSON, as on /health
	NodeMetrics      DiagnosticsItem = "metrics"    // text, as on /metrics
	GoroutineProfile DiagnosticsItem = "goroutines" // text: the stacks, without the arguments of functions
	HeapProfile      DiagnosticsItem = "heap"       // pprof's format
	CPUProfile       DiagnosticsItem = "cpu"        // pprof's format
)

// A DiagnosticsQuery requests one item.
type DiagnosticsQuery struct {
	Item       DiagnosticsItem `json:"item"`
	DurationMs int64           `json:"durationMs,omitempty"` // of CPUProfile
}

// The limits of a DiagnosticsQuery.
const (
	CPUProfileMax       = 30 * time.Second
	DiagnosticsBytesMax = 8 << 20 // after compression
)
