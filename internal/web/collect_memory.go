package web

import "github.com/gregor-kafka/gregor/internal/metrics"

var (
	memoryHeapLimit = gauge("gregor_memory_heap_limit_bytes", "Memory that the broker divides among its pools: GOMEMLIMIT, or 80 % of the control group's limit; 0 if there is neither.")
	memoryUsed      = gauge("gregor_memory_used_bytes", "Memory that is used or reserved in a pool, such as index_pages or offset_maps.", "pool")
	memoryLimit     = gauge("gregor_memory_limit_bytes", "Limit of gregor_memory_used_bytes; 0 if the pool has none.", "pool")
)

// A MemoryPool is one share of a broker's memory.
type MemoryPool struct {
	Name        string
	Used, Limit int64
}

// Memory collects the metrics of the memory budget.
func Memory(heap int64, pools func() []MemoryPool) Collector {
	return func(w *metrics.Writer) {
		w.Single(memoryHeapLimit, heap)
		each := eachOf(w, pools(), func(p *MemoryPool) []string { return []string{p.Name} })
		each(memoryUsed, func(p *MemoryPool) int64 { return p.Used })
		each(memoryLimit, func(p *MemoryPool) int64 { return p.Limit })
	}
}
