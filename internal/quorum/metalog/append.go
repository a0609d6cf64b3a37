package metalog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// StoreLog implements raft.LogStore.
func (l *Log) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore. On the leader it creates the batches: it stamps offset and epoch into the Data of
// commands, and encodes the entries for which raft supplies no bytes. A follower stores the leader's batches unchanged.
// All entries are validated before the first write. Each batch is synced before the next is written, so that a crash
// tears at most one batch.
func (l *Log) StoreLogs(logs []*raft.Log) error {
	batches, err := l.batches(logs)
	if err != nil {
		return err
	}
	for _, batch := range batches {
		// A failed store accepts no write, because its last one may or may not have reached the disk.
		err := l.fail.get()
		if err == nil {
			err = l.write(batch)
		}
		if err != nil {
			l.fail.set(err)
			return err
		}
	}
	return nil
}

// batches converts entries to batches. An index out of sequence is a bug in the caller and fails the log.
func (l *Log) batches(logs []*raft.Log) (batches []record.Batch, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := logEnd{l.mu.nextOffset, l.lastEpochLocked()}
	for i, log := range logs {
		if want := l.nextIndexLocked() + uint64(i); log.Index != want {
			err := fmt.Errorf("raft appended index %d to the metadata log, want %d", log.Index, want)
			l.fail.set(err)
			return nil, err
		}
		batch, err := receivedBatch(log, at)
		if err == nil && batch == nil { // the entry is this node's own, as the leader
			batch, err = l.encodeLocked(log, at.offset)
		}
		if err != nil {
			return nil, err
		}
		batches = append(batches, batch)
		at = logEnd{batch.NextOffset(), batch.LeaderEpoch()}
	}
	return batches, nil
}

// encodeLocked creates the batch for an entry that this node appends as the leader.
func (l *Log) encodeLocked(log *raft.Log, offset int64) (batch record.Batch, err error) {
	now := l.now().UnixMilli()
	switch log.Type {
	case raft.LogCommand:
		batch = log.Data
		// The records were decided on the metadata of their epoch, which another leader may have changed since.
		if uint64(batch.LeaderEpoch()) != log.Term {
			err = fmt.Errorf("%w: proposed in epoch %d, appended in epoch %d",
				ErrEpochChanged, batch.LeaderEpoch(), log.Term)
		}
	case raft.LogBarrier:
		batch, err = noOp(now)
	case raft.LogNoop:
		batch, err = l.leaderChangeLocked(log, offset).batch(int32(log.Term), now)
	case raft.LogConfiguration:
		var voters *metadata.VotersRecord
		voters, err = recordOf(raft.DecodeConfiguration(log.Data), l.mu.kraft.newest().voters, l.mu.joining)
		if err == nil {
			isFirstSet := l.mu.kraft.newest().level() == 0
			batch, err = controlBatch(int32(log.Term), now, votersRecords(voters, isFirstSet)...)
		}
	default:
		err = fmt.Errorf("the metadata log cannot store a raft entry of type %v", log.Type)
	}
	if err != nil {
		return nil, err
	}
	batch.SetBaseOffset(offset)
	batch.SetLeaderEpoch(int32(log.Term))
	return batch, nil
}

// leaderChangeLocked returns the first batch of this node's leadership.
func (l *Log) leaderChangeLocked(log *raft.Log, offset int64) leaderChange {
	c := leaderChange{leader: l.nodeID, index: log.Index}
	c.voters = idsOf(l.mu.kraft.newest().configuration(l.static))
	c.granting = l.ballot.granted(log.Term, l.nodeID)
	switch {
	case l.mu.onlyVoter != nil: // a takeover has so far changed the voters only in memory
		c.records = votersRecords(l.mu.onlyVoter, offset == 0)
	case offset == l.initialOffset && l.initialVoters != nil: // the first batch of a new or restored cluster
		c.records = votersRecords(l.initialVoters, true)
	}
	return c
}

// votersRecords returns the control records that store a voter set. The first set in a log is preceded by a record that
// sets kraft.version to 1.
func votersRecords(voters *metadata.VotersRecord, first bool) (records []controlRecord) {
	if first {
		version := &metadata.KRaftVersionRecord{KRaftVersion: 1}
		records = append(records, controlRecord{record.ControlKRaftVersion, version})
	}
	return append(records, controlRecord{record.ControlKRaftVoters, voters})
}

// write appends batches, syncs them and adds them to the entries. No other goroutine may append or truncate meanwhile.
func (l *Log) write(batches []byte) error {
	s, err := l.writable(record.Batch(batches).BaseOffset())
	if err != nil {
		return err
	}
	if _, err := s.file.WriteAt(batches, s.size); err != nil {
		return err
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	// The entries are added only now, so that no reader sees a batch that a power loss could take.
	l.mu.Lock()
	defer l.mu.Unlock()
	for batch, err := range record.Batches(batches) {
		if err == nil {
			err = l.recordControlLocked(batch)
		}
		if err != nil {
			return err
		}
		if invariant.Enabled() {
			invariant.Assert(l.checkContinuesLocked(batch))
		}
		l.addLocked(s, batch, s.size)
		s.size += int64(batch.Size())
	}
	l.mu.replacedUpTo = 0 // raft knows the true log end again, and needs no placeholders
	return nil
}

// checkContinuesLocked checks that a batch which is about to count as stored leaves no gap in the offsets, and does not
// lower the epoch.
func (l *Log) checkContinuesLocked(batch record.Batch) error {
	if batch.BaseOffset() != l.mu.nextOffset || batch.LeaderEpoch() < l.lastEpochLocked() {
		return fmt.Errorf("%s: a batch at offset %d in epoch %d follows the log end at offset %d in epoch %d",
			l.dir, batch.BaseOffset(), batch.LeaderEpoch(), l.mu.nextOffset, l.lastEpochLocked())
	}
	return nil
}

// ReleaseReplayed frees the cached bytes of the data batches that Open has read. Call it once raft has applied them.
// Control batches stay cached: raft does not report when it has processed those after the last data batch, and it
// panics if it cannot read an entry.
func (l *Log) ReleaseReplayed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.mu.entries {
		if e := &l.mu.entries[i]; !e.control {
			e.data = nil
		}
	}
}

// addLocked adds an entry for a batch that is stored in s at position.
func (l *Log) addLocked(s *logSegment, batch record.Batch, position int64) {
	if n := len(l.mu.epochs); n == 0 || l.mu.epochs[n-1].epoch != batch.LeaderEpoch() {
		l.mu.epochs = append(l.mu.epochs, snapshotID{batch.BaseOffset(), batch.LeaderEpoch()})
	}
	l.mu.entries = append(l.mu.entries, entry{
		segment:    s,
		position:   position,
		size:       int32(batch.Size()),
		epoch:      batch.LeaderEpoch(),
		nextOffset: batch.NextOffset(),
		control:    batch.IsControl(),
	})
	l.mu.nextOffset = batch.NextOffset()
	l.newBytes.Add(int64(batch.Size()))
}

// writable returns the active segment. It first creates one with base offset end if the active segment is full or
// missing.
func (l *Log) writable(end int64) (*logSegment, error) {
	last := l.lastSegment()
	if last != nil && last.size < l.segmentBytes {
		return last, nil
	}
	next, err := l.createSegment(end)
	// A limit of the process, such as that on open files, is no reason to fail the log.
	if vfs.FaultOf(err) == vfs.ProcessFault && last != nil {
		l.logger.Warn("cannot roll the metadata log; appending to the full segment instead", "err", err)
		return last, nil // the full segment is already open
	}
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.segments = append(l.mu.segments, next)
	return next, nil
}

func (l *Log) lastSegment() *logSegment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.mu.segments); n > 0 {
		return l.mu.segments[n-1]
	}
	return nil
}

// createSegment creates the file of a segment with base offset end.
func (l *Log) createSegment(end int64) (*logSegment, error) {
	path := filepath.Join(l.dir, segmentName(end))
	file, err := l.fs.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, privateMode)
	if err != nil {
		return nil, err
	}
	// Syncing a batch does not make the name of its file durable.
	if err := l.fs.SyncDir(l.dir); err != nil {
		return nil, errors.Join(err, file.Close(), l.fs.Remove(path))
	}
	return &logSegment{base: end, file: file}, nil
}

// addSegmentLocked starts a new segment at the end of the log.
func (l *Log) addSegmentLocked() error {
	s, err := l.createSegment(l.mu.nextOffset)
	if err == nil {
		l.mu.segments = append(l.mu.segments, s)
	}
	return err
}
