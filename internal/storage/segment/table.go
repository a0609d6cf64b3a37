package segment

import "sync/atomic"

// A table is a list of index entries that one goroutine appends to while others read. The entries that view returns
// never change; truncation creates a new table.
type table[E any] struct {
	n       atomic.Int32
	entries []E // the first n are published
}

func (t *table[E]) view() []E { return t.entries[:t.n.Load()] }
