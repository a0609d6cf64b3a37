package catalog

import (
	"maps"

	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// The catalog only counts its memory, because it must know every segment. At the limit, the logs stop making small
// segments for it (commitlog.Disk.State).

// The estimates, which TestMemoryEstimate compares with the heap.
const (
	entryBytes     = 135 // an entry, with its slots in the tree and in partition.byID
	highestBytes   = 90  // an entry of View.highest
	rareBytes      = 48  // rareFields, without the contents of its slices
	epochBytes     = 16
	partitionBytes = 650 // a partition with its View, an empty map and the roots of its trees
)

func (e *entry) rareBytes() int64 {
	if e == nil || e.rare == nil {
		return 0
	}
	return int64(rareBytes + epochBytes*cap(e.rare.epochs) + cap(e.rare.custom))
}

// bytes returns the memory of p. Its trees must be sealed.
func (p *partition) bytes() int64 {
	return int64(partitionBytes+len(p.partition.Topic)+entryBytes*p.Len()+highestBytes*p.highest.len()) + p.rareBytes
}

// shrink copies byID if it has become mostly empty, because maps do not shrink.
func (p *partition) shrink() {
	switch size := len(p.byID); {
	case size == 0:
		p.byID = nil
		p.byIDPeak = 0
	case size <= p.byIDPeak/4:
		p.byID = maps.Collect(maps.All(p.byID))
		p.byIDPeak = size
	}
}

// count counts memory that the shard has gained, or with a negative number has dropped.
func (s *shard) count(bytes int64) {
	s.counted += bytes
	s.memory.Add(bytes)
}

// countIn moves the memory of r to an account, which may be nil. No tailer may be running.
func (r *replay) countIn(account *statebudget.Account) {
	for _, s := range r.shards {
		s.memory.Add(-s.counted)
		s.memory = account
		s.memory.Add(s.counted)
	}
}
