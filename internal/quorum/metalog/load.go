package metalog

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// load reads the newest valid snapshot, the log after it and quorum-state, and chooses the mode.
func (s *Store) load() (*metadata.Image, error) {
	loaded, err := s.loadSnapshot()
	if err != nil {
		return nil, err
	}
	if err := s.loadLog(loaded); err != nil {
		return nil, err
	}
	s.isNew = s.Log.NextOffset() == 0 && s.opts.Mode != mode.Observer
	leader := s.Log.leadership()
	s.keepOnlyVoter(leader.voters)
	if err := s.openState(); err != nil {
		return nil, err
	}
	if leader.offset < 0 { // a snapshot has replaced the last LeaderChange
		s.keepOnlyVoter(s.State.found.voters())
		s.State.fillVersion0()
	}
	s.mode = s.chooseMode()
	s.loadCommitted()
	s.inspection, err = s.inspect()
	return loaded.image, err
}

// chooseMode narrows mode.Voter to mode.OnlyVoter if no other node has a vote. A node that finds another directory id
// under its node id in the voter set is not that voter, unless it was also the last leader.
func (s *Store) chooseMode() mode.Mode {
	o := &s.opts
	if o.Mode != mode.Voter || !s.votesAlone() {
		return o.Mode
	}
	voter, _ := s.Log.Voter(o.NodeID)
	wasLastLeader := s.State.found.LeaderID == o.NodeID
	// A node with a replaced disk lacks the log of the voter, and must not elect itself unless the operator says so.
	if o.TakeOver || voter.HasDirectory(o.DirectoryID) || wasLastLeader {
		return mode.OnlyVoter
	}
	return mode.Voter
}

// votesAlone reports whether no other node id has a vote or is going to have one.
func (s *Store) votesAlone() bool {
	if s.opts.ignoresOtherVoters() {
		return true
	}
	return s.opts.Mode != mode.Observer && s.Log.IsOnlyVoter()
}

// A loadedSnapshot is a snapshot that was read at startup.
type loadedSnapshot struct {
	snapshot
	image     *metadata.Image
	timestamp int64 // of the last record that it covers
}

// loadSnapshot reads the newest readable snapshot. It logs and skips a corrupt one; checkSnapshot then verifies that
// the log reaches back to the older one. A received snapshot is never skipped, because the log that it was replacing
// may already be incomplete.
func (s *Store) loadSnapshot() (loadedSnapshot, error) {
	none := loadedSnapshot{
		kraft: kraftState{votersOffset: -1},
		image: metadata.NewImage(s.opts.ClusterID),
	}
	received, err := s.Snapshots.received()
	if err != nil {
		return none, err
	}
	if received != nil {
		return s.loadCheckpoint(*received, true)
	}
	ids, err := s.Snapshots.checkpoints()
	for _, id := range ids {
		loaded, err := s.loadCheckpoint(id, false)
		// Any other error, such as one of the disk, does not show that the snapshot is unusable.
		if !errors.Is(err, ErrCorrupt) && !errors.Is(err, metadata.ErrCorrupt) {
			return loaded, err
		}
		s.opts.Logger.Error("skipping a corrupt metadata snapshot", "file", s.Snapshots.path(id), "err", err)
	}
	return none, err
}

func (s *Store) loadCheckpoint(id snapshotID, received bool) (loaded loadedSnapshot, err error) {
	path := s.Snapshots.path(id)
	if received {
		path += checkpoint.ReceivedSuffix
	}
	c, size, err := readCheckpointFile(s.opts.FS, path)
	if err != nil {
		return loaded, err
	}
	if loaded.image, err = c.image(s.opts.ClusterID, id); err != nil {
		return loaded, err
	}
	statesPosition := c.position.index != 0 && c.position.endOffset == id.endOffset
	switch {
	case s.opts.Mode == mode.Observer:
		c.position = snapshotPosition{} // the leader's indexes do not apply to an observer's log
	case received && !statesPosition:
		// It replaces the whole log, so no batch is left from which a voter could take its index.
		err := errors.New("the header of the received snapshot lacks its raft index or does not match its name")
		return loaded, corruptFile(path, err)
	}
	loaded.snapshot = c.snapshot(id)
	loaded.timestamp = c.timestamp
	loaded.size = size
	loaded.received = received
	return loaded, nil
}

// loadLog reads the log after the snapshot, and makes the snapshot the newest one.
func (s *Store) loadLog(loaded loadedSnapshot) error {
	if loaded.received {
		// A crash has interrupted its installation, so the segments may be incomplete and are not read.
		s.Log.replace(loaded.snapshot)
		s.Snapshots.setNewest(loaded.snapshot)
		return nil
	}
	end := loaded.id.endOffset
	s.Log.inherited = loaded.ancestry
	if err := s.Log.load(end, end); err != nil {
		return err
	}
	snap, err := s.checkSnapshot(loaded)
	if err != nil {
		return err
	}
	if snap.id == bootstrapID && s.opts.Mode.Clustered() { // kafka-storage format may have written the voters
		c, _, err := readCheckpointFile(s.opts.FS, s.Snapshots.path(bootstrapID))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		snap.kraft = s.Log.adoptBootstrap(c)
	}
	s.Snapshots.setNewest(snap)
	return nil
}

// checkSnapshot locates the snapshot in the log. It returns a CorruptError if the snapshot holds the state of another
// offset, or if batches between the snapshot and the log are missing.
func (s *Store) checkSnapshot(loaded loadedSnapshot) (snapshot, error) {
	id := loaded.id
	start := s.Log.StartOffset()
	snap, err := s.Log.anchor(loaded.snapshot)
	switch {
	case err != nil && id == bootstrapID:
		return snap, corruptFile(s.dir, fmt.Errorf(
			"the metadata log starts at offset %d, and no readable snapshot covers the earlier offsets; "+
				"restore the missing or corrupt files", start))
	case err != nil && start > id.endOffset:
		return snap, corruptFile(s.Snapshots.path(id), fmt.Errorf(
			"there is a gap between this snapshot, the newest readable one, and the metadata log, "+
				"which starts at offset %d; restore the missing or corrupt files", start))
	case err == nil:
		// No checksum covers the name of a snapshot. If the log still has the batch that ends there, its epoch and
		// timestamp show whether the content belongs to that name.
		before := s.Log.stampBefore(id.endOffset)
		if before.epoch == noEpoch || before == (batchStamp{id.epoch, loaded.timestamp}) {
			return snap, nil
		}
		err = fmt.Errorf(
			"its last batch has timestamp %d, but the batch that ends at offset %d in the log has epoch %d and timestamp %d",
			loaded.timestamp, id.endOffset, before.epoch, before.timestamp)
	}
	return snap, corruptFile(s.Snapshots.path(id), fmt.Errorf(
		"the snapshot does not match the offset and epoch in its name: %w; "+
			"move it away to recover from an older snapshot and the log, which starts at offset %d", err, start))
}

// keepOnlyVoter keeps this node as the only voter if it was that before, and neither the configuration nor the log
// names any voter. This happens when a standalone node becomes the first controller of a cluster.
func (s *Store) keepOnlyVoter(before []int32) {
	needsVoters := len(s.Log.static.Servers) == 0 && s.opts.Mode != mode.Observer && s.Log.Voters() == nil
	if needsVoters && slices.Equal(before, []int32{s.opts.NodeID}) {
		s.Log.static = configurationOf(before)
	}
}

// openState opens quorum-state. A corrupt file is rebuilt if this node is the only voter and the log names the leader,
// because the only voter needs nothing else from it.
func (s *Store) openState() (err error) {
	o := &s.opts
	epoch := max(s.Log.lastEpoch(), s.Snapshots.current().id.epoch)
	s.State, err = openQuorumState(o.FS, s.dir, s.Log, epoch)
	// With other voters, a forgotten vote could be given a second time in the same epoch.
	if errors.Is(err, ErrCorrupt) && s.Log.leadership().offset >= 0 && s.votesAlone() {
		o.Logger.Error("quorum-state is corrupt; rebuilding it from the metadata log", "err", err)
		s.State = newQuorumState(o.FS, s.dir, s.Log, epoch)
		return nil
	}
	return err
}
