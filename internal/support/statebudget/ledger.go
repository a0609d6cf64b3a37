package statebudget

import (
	"math"
	"sync/atomic"
)

// A Kind is a kind of state.
type Kind int

// The kinds.
const (
	Partitions Kind = iota // only counted, because the controller limits them
	Connections
	Segments
	RemoteSegments
	Metadata // ACLs, users, tokens, quotas and configs
	Groups   // the members and offsets of all types of groups
	ShareState
	TransactionalIDs
	Producers
	kinds
)

var names = [kinds]struct{ label, text string }{
	Partitions:       {"partitions", "partitions"},
	Connections:      {"connections", "connections"},
	Segments:         {"segments", "segments"},
	RemoteSegments:   {"remote_segments", "remote segments"},
	Metadata:         {"metadata", "ACLs, users, tokens, quotas and configs"},
	Groups:           {"groups", "groups and offsets"},
	ShareState:       {"share_state", "the records in flight of share groups"},
	TransactionalIDs: {"transactional_ids", "transactional IDs"},
	Producers:        {"producers", "producer IDs"},
}

// Label returns the name of the kind in metrics.
func (k Kind) Label() string { return names[k].label }

func (k Kind) String() string { return names[k].text }

// The shares of the heap limit. The garbage collector needs as much again as all state, and requests the rest.
const (
	allDivisor   = 3
	mostDivisor  = 4
	leastDivisor = 32

	headroomDivisor = 16 // see Account.Headroom
)

// least returns the bytes that a kind may use with any heap limit. Without connections, no client could delete other state.
func (k Kind) least() int64 {
	if k == Connections {
		return 6 << 20
	}
	return 0
}

// MetadataLimit returns the limit of the kind Metadata. It depends on no other kind, because the controller applies it for
// other nodes. It is lower than theirs, because a node holds the metadata twice while it loads a snapshot.
func MetadataLimit(heap int64) int64 { return heap / 6 }

// NoLimit is the limit of an account if the node has no heap limit.
const NoLimit = math.MaxInt64

// A Ledger holds the accounts of a node. It is safe for concurrent use. A nil *Ledger counts and limits nothing.
type Ledger struct {
	heap     atomic.Int64
	accounts [kinds]Account
}

// New returns a Ledger for a heap limit, which is 0 if there is none.
func New(heap int64) *Ledger {
	l := new(Ledger)
	l.SetHeap(heap)
	for k := range l.accounts {
		l.accounts[k].ledger, l.accounts[k].kind = l, Kind(k)
		l.accounts[k].SetPart(1)
	}
	return l
}

// SetHeap changes the heap limit.
func (l *Ledger) SetHeap(heap int64) { l.heap.Store(heap) }

// Heap returns the heap limit, or 0 if there is none.
func (l *Ledger) Heap() int64 {
	if l == nil {
		return 0
	}
	return l.heap.Load()
}

// Account returns the account of a kind, or nil if l is nil.
func (l *Ledger) Account(k Kind) *Account {
	if l == nil {
		return nil
	}
	return &l.accounts[k]
}

// Accounts returns all accounts.
func (l *Ledger) Accounts() (all []*Account) {
	for k := range kinds {
		all = append(all, l.Account(k))
	}
	return all
}

// totals returns the bytes of all state, and those that the accounts have reserved.
func (l *Ledger) totals() (used, reserved int64) {
	for k := range l.accounts {
		used += l.accounts[k].Used()
		reserved += l.accounts[k].reserved()
	}
	return used, reserved
}
