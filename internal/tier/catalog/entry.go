package catalog

import (
	"bytes"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// An entry is a segment in 80 bytes. It is immutable, because views share it.
type entry struct {
	id                           uuid.UUID
	start, end                   int64
	maxTimestamp, eventTimestamp int64
	size, brokerID               int32
	epoch                        int32 // the first leader epoch
	state                        remote.State
	txnIndexEmpty                bool
	rare                         *rareFields // nil for most segments
}

type rareFields struct {
	epochs []checkpoint.EpochEntry // nil if the only epoch starts at the segment's start
	custom []byte
}

func newEntry(s *remote.Segment) *entry {
	e := &entry{
		id: s.ID, start: s.Start, end: s.End, maxTimestamp: s.MaxTimestamp, eventTimestamp: s.EventTimestamp,
		size: int32(s.Size), brokerID: s.BrokerID, epoch: s.Epochs[0].Epoch, state: s.State, txnIndexEmpty: s.TxnIndexEmpty,
	}
	var epochs []checkpoint.EpochEntry
	if len(s.Epochs) > 1 || s.Epochs[0].StartOffset != s.Start {
		epochs = slices.Clone(s.Epochs)
	}
	e.setRare(epochs, s.Custom)
	return e
}

func (e *entry) setRare(epochs []checkpoint.EpochEntry, custom []byte) {
	e.rare = nil
	if epochs != nil || custom != nil {
		e.rare = &rareFields{epochs, bytes.Clone(custom)}
	}
}

// updated returns a copy of e with the fields of an update record.
func (e *entry) updated(s *remote.Segment) *entry {
	u := *e
	u.state, u.brokerID, u.eventTimestamp = s.State, s.BrokerID, s.EventTimestamp
	var epochs []checkpoint.EpochEntry
	if e.rare != nil {
		epochs = e.rare.epochs
	}
	u.setRare(epochs, s.Custom)
	return &u
}

// epochs returns the leader epochs of e. It may use buf for the result.
func (e *entry) epochs(buf *[1]checkpoint.EpochEntry) []checkpoint.EpochEntry {
	if e.rare != nil && e.rare.epochs != nil {
		return e.rare.epochs
	}
	buf[0] = checkpoint.EpochEntry{Epoch: e.epoch, StartOffset: e.start}
	return buf[:]
}

func (e *entry) lastEpoch() int32 {
	epochs := e.epochs(new([1]checkpoint.EpochEntry))
	return epochs[len(epochs)-1].Epoch
}

// segment expands e. The result shares its slices with e or buf.
func (e *entry) segment(p remote.Partition, buf *[1]checkpoint.EpochEntry) remote.Segment {
	s := remote.Segment{
		Partition: p, ID: e.id, Start: e.start, End: e.end, MaxTimestamp: e.maxTimestamp, EventTimestamp: e.eventTimestamp,
		Size: int64(e.size), BrokerID: e.brokerID, Epochs: e.epochs(buf), TxnIndexEmpty: e.txnIndexEmpty, State: e.state,
	}
	if e.rare != nil {
		s.Custom = e.rare.custom
	}
	return s
}

// compare orders entries by start offset, then by ID.
func (e *entry) compare(other *entry) int {
	switch {
	case e.start < other.start:
		return -1
	case e.start > other.start:
		return 1
	}
	return uuid.Compare(e.id, other.id)
}

// epochEnd returns the last offset of epochs[i] in a segment or log whose last offset is last.
func epochEnd(epochs []checkpoint.EpochEntry, i int, last int64) int64 {
	if i+1 < len(epochs) {
		return min(epochs[i+1].StartOffset-1, last)
	}
	return last
}
