package diskqueue

import "sync/atomic"

// slotsPerFile is the number of slots that the operations on one file try.
const slotsPerFile = 2

// A slot is a thread that an operation takes without a lock. No operation waits for a slot, so freeing one wakes none.
type slot struct {
	user atomic.Pointer[lane] // nil if the slot is free
	_    [120]byte            // keeps the next slot out of this cache line
}

// takeSlot occupies one of the slots of a file. It returns nil if they are in use.
func (l *lane) takeSlot(key fileKey) *slot {
	slots := l.dir.queue.slots
	for i := range min(slotsPerFile, len(slots)) {
		s := &slots[(uint32(key)+uint32(i))%uint32(len(slots))]
		if s.user.CompareAndSwap(nil, l) {
			return s
		}
	}
	return nil
}
