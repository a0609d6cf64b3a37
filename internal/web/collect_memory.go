package web

import (
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

var (
	memoryHeapLimit = gauge("gregor_memory_heap_limit_bytes", "Memory that the broker divides among its pools: GOMEMLIMIT, or up to 80 % of the control group's limit; 0 if there is neither.")
	memoryUsed      = gauge("gregor_memory_used_bytes", "Memory that is used or reserved in a pool, such as index_pages or offset_maps.", "pool")
	memoryLimit     = gauge("gregor_memory_limit_bytes", "Limit of gregor_memory_used_bytes; 0 if the pool has none.", "pool")
	stateUsed       = gauge("gregor_state_bytes", "Estimated memory of a kind of state that outlives requests, such as groups or producers.", "kind")
	stateLimit      = gauge("gregor_state_limit_bytes", "Limit of gregor_state_bytes, at which new state is refused; 0 if there is none. It falls when other kinds grow.", "kind")
	memoryScans     = gauge("gregor_memory_scan_buffer_bytes", "Buffers in which the process is verifying or searching batches. A read that waits for a thread has none.")
	memoryTxns      = gauge("gregor_memory_transaction_summary_bytes", "Memory that describes the aborted and open transactions of local segments.")
)

// A MemoryPool is one share of a broker's memory.
type MemoryPool struct {
	Name        string
	Used, Limit int64
}

// UnpooledMemory has the bytes that belong to no pool.
type UnpooledMemory struct{ ScanBuffers, TxnSummaries int64 }

// Memory collects the metrics of the memory budget.
func Memory(heap func() int64, state *statebudget.Ledger, pools func() []MemoryPool, unpooled func() UnpooledMemory) Collector {
	return func(w *metrics.Writer) {
		w.Single(memoryHeapLimit, heap())
		eachKind := eachOf(w, state.Accounts(), func(a **statebudget.Account) []string { return []string{(*a).Kind().Label()} })
		eachKind(stateUsed, func(a **statebudget.Account) int64 { return (*a).Used() })
		eachKind(stateLimit, func(a **statebudget.Account) int64 {
			if limit := (*a).Limit(); limit != statebudget.NoLimit {
				return limit
			}
			return 0
		})
		each := eachOf(w, pools(), func(p *MemoryPool) []string { return []string{p.Name} })
		each(memoryUsed, func(p *MemoryPool) int64 { return p.Used })
		each(memoryLimit, func(p *MemoryPool) int64 { return p.Limit })
		other := unpooled()
		w.Single(memoryScans, other.ScanBuffers)
		w.Single(memoryTxns, other.TxnSummaries)
	}
}
