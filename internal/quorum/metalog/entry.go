package metalog

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// entryOf converts a batch to a raft entry. The entry carries the batch exactly as it is in the file, so that a
// follower stores the same bytes. They are in Data, except for a configuration entry, where raft needs Data itself and
// they are in Extensions.
func entryOf(index uint64, batch record.Batch) (raft.Log, error) {
	log := raft.Log{Index: index, Term: uint64(batch.LeaderEpoch()), Type: raft.LogCommand, Data: batch}
	if !batch.IsControl() {
		return log, nil
	}
	records, err := decodeControl(batch)
	if err != nil {
		return log, err
	}
	log.Type = raft.LogNoop
	if voters := votersAmong(records); voters != nil {
		log.Type = raft.LogConfiguration
		log.Data = raft.EncodeConfiguration(configurationIn(voters))
		log.Extensions = batch
	}
	return log, nil
}

func votersAmong(records []controlRecord) (voters *metadata.VotersRecord) {
	for _, r := range records {
		if v, ok := r.value.(*metadata.VotersRecord); ok {
			voters = v
		}
	}
	return voters
}

// unassignedOffset is the base offset of a proposed batch until the leader's log assigns one.
const unassignedOffset = -1

// A logEnd is the point at which the next batch must continue the log.
type logEnd struct {
	offset int64
	epoch  int32 // epoch of the previous batch
}

// bytesOf returns the field of an entry that holds its batch.
func bytesOf(log *raft.Log) []byte {
	if log.Type == raft.LogConfiguration {
		return log.Extensions
	}
	return log.Data
}

// receivedBatch returns the batch in an entry from the leader, or nil if this node must create the batch itself. It
// rejects a batch that is not the exact continuation of the log.
func receivedBatch(log *raft.Log, at logEnd) (record.Batch, error) {
	b := bytesOf(log)
	if len(b) == 0 {
		return nil, nil // raft has created the entry, so this node is the leader
	}
	batch, err := record.First(b)
	switch {
	case err != nil:
		return nil, err
	case batch.Size() != len(b):
		return nil, errors.New("a raft entry must contain exactly one batch")
	case log.Type == raft.LogCommand && batch.BaseOffset() == unassignedOffset:
		return nil, nil // this node's own proposal
	}
	if err := checkBatch(batch, at); err != nil {
		return nil, fmt.Errorf("entry %d from the leader of epoch %d: %w", log.Index, log.Term, err)
	}
	// Only the batch is stored. If it yields another entry than the one that raft has sent, raft would later read back
	// an entry that differs from the leader's.
	entry, err := entryOf(log.Index, batch)
	if err != nil {
		return batch, err
	}
	sameEntry := entry.Term == log.Term && entry.Type == log.Type && bytes.Equal(entry.Data, log.Data)
	if !sameEntry {
		return batch, fmt.Errorf("entry %d of type %v and term %d has a batch of type %v and epoch %d",
			log.Index, log.Type, log.Term, entry.Type, entry.Term)
	}
	// Every batch has at least one offset, so no index is above offset+1. A stored batch with an impossible index would
	// make the next startup fail.
	if index := anchorIn(batch); index < 0 || index > at.offset+1 {
		return batch, fmt.Errorf("%w: entry %d from the leader states the index %d", errNumbering, log.Index, index)
	}
	return batch, nil
}

// anchorIn returns the raft index that a batch states for itself, or 0.
func anchorIn(batch record.Batch) int64 {
	if !batch.IsControl() {
		return 0
	}
	records, _ := decodeControl(batch)
	for _, r := range records {
		if m, ok := r.value.(*metadata.LeaderChangeMessage); ok {
			return m.RaftIndex
		}
	}
	return 0
}

// checkBatch returns an error unless a batch is valid and continues the log.
func checkBatch(batch record.Batch, at logEnd) error {
	if err := batch.Verify(); err != nil {
		return err
	}
	// The checksum covers neither the base offset nor the leader epoch, so they are compared with the log.
	switch {
	case batch.Magic() != 2:
		return fmt.Errorf("batch has magic %d, want 2", batch.Magic())
	case batch.BaseOffset() != at.offset:
		return fmt.Errorf("batch has base offset %d, want %d", batch.BaseOffset(), at.offset)
	case batch.LastOffsetDelta() < 0 || batch.Count() < 1:
		return fmt.Errorf("batch has an invalid record count %d or last offset delta %d",
			batch.Count(), batch.LastOffsetDelta())
	case batch.LeaderEpoch() < max(at.epoch, 0):
		return fmt.Errorf("batch has leader epoch %d, want at least %d", batch.LeaderEpoch(), max(at.epoch, 0))
	}
	return nil
}
