package metalog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// CommittedFile holds the newest Point that this node has known to be committed, encoded like an entry of an Ancestry
// and followed by a CRC-32. It is a lower limit, so a missing or torn file only weakens the checks.
const CommittedFile = checkpoint.Committed

// ErrDiverged matches the error of a node that has committed metadata which the quorum's leader lacks.
var ErrDiverged = errors.New("the voters have lost metadata")

// Commit records that the entry at index is committed.
func (l *Log) Commit(index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.entryLocked(index); e != nil && l.mu.committed.Before(e.end()) {
		l.mu.committed = e.end()
	}
}

// Committed returns the end of the batches that are known to be committed. The log never drops them for a leader that
// lacks them.
func (l *Log) Committed() Point {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.ancestry.Point(l.mu.committed)
}

// Diverge fails the store with ErrDiverged, and returns that error.
func (l *Log) Diverge(why string) error {
	c := l.Committed()
	err := fmt.Errorf("%s: %w: this node has committed metadata up to offset %d (epoch %d), but %s",
		l.dir, ErrDiverged, c.Offset, c.Epoch, why)
	l.fail.set(err)
	return err
}

// CheckLeader calls Diverge if the ancestry of the current leader shows that it lacks committed batches of this log.
func (l *Log) CheckLeader(leaders Ancestry) error {
	own := l.Ancestry()
	for _, s := range leaders {
		// An epoch has one leader, and therefore one first batch. Two different ones mean that the voters have lost the
		// first election, for example to a restore, and raft would take the batches of both for the same.
		stamp := own.Point(OffsetAndEpoch{Epoch: s.Epoch}).Stamp // 0 if this log does not have the epoch
		if stamp != 0 && stamp != s.Stamp {
			return l.Diverge(fmt.Sprintf("the voters have used epoch %d a second time", s.Epoch))
		}
	}
	if leaders.Excludes(l.Committed()) {
		return l.Diverge("the leader's log lacks part of it")
	}
	return nil
}

// checkReplacement calls Diverge if a snapshot from the leader lacks committed batches of this log.
func (l *Log) checkReplacement(s snapshot) error {
	c := l.Committed()
	end := l.EndOfEpoch(math.MaxInt32, c.OffsetAndEpoch)
	followsRecovery := s.id.epoch >= metadata.RecoveryEpoch(end.Epoch)
	if followsRecovery {
		c = l.Ancestry().Point(end) // the quorum before the recovery may have committed every batch
	}
	endsEarlier := s.id.endOffset < c.Offset || s.id.epoch < c.Epoch
	// A snapshot that ends later can still be from another history, which only its ancestry shows.
	if endsEarlier || s.ancestry.Excludes(c) {
		return l.Diverge(fmt.Sprintf("the leader would replace it with the snapshot %v", s.id))
	}
	return nil
}

// loadCommitted determines how much of the loaded log is committed.
func (s *Store) loadCommitted() {
	l := s.Log
	committed := s.Snapshots.Newest().End // a snapshot covers only committed batches
	stored := s.readCommitted()
	leader := l.leadership()
	end := l.EndOfEpoch(stored.Epoch, committed)
	// The only voter is its own majority. Before a takeover, however, other voters had to confirm its batches.
	commitsAlone := !s.mode.Shared() && !s.opts.TakeOver
	// gregor's leaders send only committed batches to a node without a vote.
	observesGregor := s.mode == mode.Observer && leader.gregor && !slices.Contains(leader.voters, l.nodeID)
	switch {
	case commitsAlone || observesGregor:
		committed = l.EndOfEpoch(math.MaxInt32, committed)
	case committed.Before(stored.OffsetAndEpoch) && end.Epoch == stored.Epoch && !l.Ancestry().Excludes(stored):
		// The file knows more than the snapshot, but it may have outlived its log. It therefore counts only if this log
		// has the same epoch from the same election, and only up to the end of that epoch here.
		committed = OffsetAndEpoch{min(end.Offset, stored.Offset), end.Epoch}
	}
	l.mu.committed = committed
}

// readCommitted returns the content of CommittedFile, or zero.
func (s *Store) readCommitted() Point {
	b, err := vfs.ReadFile(s.opts.FS, filepath.Join(s.dir, CommittedFile), 1<<10)
	if err != nil {
		return Point{}
	}
	point, _ := DecodeCommitted(b)
	return point
}

// DecodeCommitted decodes the content of CommittedFile. It returns zero and false if that is torn or corrupt.
func DecodeCommitted(b []byte) (Point, bool) {
	if len(b) != epochStartSize+crc32.Size {
		return Point{}, false
	}
	if crc32.ChecksumIEEE(b[:epochStartSize]) != binary.BigEndian.Uint32(b[epochStartSize:]) {
		return Point{}, false
	}
	e := DecodeAncestry(b[:epochStartSize])[0]
	return Point{OffsetAndEpoch{e.Offset, e.Epoch}, e.Stamp}, true
}

// SaveCommitted overwrites CommittedFile in place, which needs no free space. Without sync, the content survives the
// end of the process but not a power loss. It must not be called concurrently with itself.
func (s *Store) SaveCommitted(sync bool) error {
	c := s.Log.Committed()
	b := Ancestry{{c.Epoch, c.Offset, c.Stamp}}.Encode()
	file, err := s.opts.FS.OpenFile(filepath.Join(s.dir, CommittedFile), os.O_RDWR|os.O_CREATE, filemode.File)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b)), 0)
	if err == nil && sync {
		err = errors.Join(file.Sync(), s.opts.FS.SyncDir(s.dir))
	}
	return errors.Join(err, file.Close())
}
