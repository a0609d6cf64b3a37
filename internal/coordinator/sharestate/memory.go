package sharestate

import (
	"maps"
	"unsafe"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// This file limits the memory of the stored state. No share partition gives way, because its group would lose its
// position. New ones are rejected instead.

const (
	// EntryBytes is the memory of a share partition without its group ID and its batches. TestMemoryEstimate compares it
	// with the heap.
	EntryBytes = 260
	batchBytes = int(unsafe.Sizeof(Batch{}))
)

// admit returns an error if there is no room for a new share partition. The request does not name the client; the
// handler of ShareGroupHeartbeat notes it.
func (s *shard) admit(k Key) error {
	err := s.c.o.Memory.Admit(int64(EntryBytes+len(k.Group)), statebudget.Creator{})
	if err != nil {
		s.c.o.Memory.Warn(s.c.o.Logger.With("group", k.Group), err, statebudget.Creator{})
	}
	return err
}

// put adds an entry to the shard, or counts it again after a change.
func (s *shard) put(k Key, e *entry) {
	if e.counted == 0 {
		s.entries[k] = e
		s.entriesPeak = max(s.entriesPeak, len(s.entries))
	}
	s.count(e, int64(EntryBytes+len(k.Group)+cap(e.updateKey)+batchBytes*cap(e.Batches)))
}

// remove removes an entry, if there is one. It copies a map that has become mostly empty, because maps do not shrink.
func (s *shard) remove(k Key) {
	const smallMap = 64
	e := s.entries[k]
	if e == nil {
		return
	}
	s.count(e, 0)
	delete(s.entries, k)
	if s.entriesPeak > smallMap && len(s.entries) <= s.entriesPeak/4 {
		s.entries = maps.Collect(maps.All(s.entries))
		s.entriesPeak = len(s.entries)
	}
}

func (s *shard) count(e *entry, bytes int64) {
	s.c.o.Memory.Add(bytes - e.counted)
	e.counted = bytes
}

// portionMax is how many writes a task of the shard has in flight. Each takes several times the memory of its entry.
const portionMax = 64

// inPortions calls write for each key, and waits for the writes after every portionMax keys. step must be exclusive, so
// that no request changes the entries meanwhile.
func inPortions(step *coordinator.Step, keys []Key, write func(*coordinator.Step, Key)) {
	count := min(len(keys), portionMax)
	for _, k := range keys[:count] {
		write(step, k)
	}
	if rest := keys[count:]; len(rest) > 0 {
		step.Write(nil, func(step *coordinator.Step, _ int64, _ error) { inPortions(step, rest, write) })
	}
}
