package metalog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/vfs"
)

// A snapshotSink writes one checkpoint. Close makes it durable and then makes it the newest snapshot. A snapshot that
// this node takes gets its position from the log. A snapshot from the leader states its own position, which must match
// raft's request, and it replaces the log.
type snapshotSink struct {
	store  *Snapshots
	index  uint64 // raft index of the last entry in the snapshot
	term   uint64
	voters raft.Configuration
	path   string
	file   vfs.File // nil after Close or Cancel
	snap   snapshot // its id is bootstrapID until the position is known
}

// Create implements raft.SnapshotStore.
func (s *Snapshots) Create(
	_ raft.SnapshotVersion, index, term uint64, voters raft.Configuration, _ uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.create(index, term)
	if err != nil {
		return nil, err
	}
	sink.voters = voters
	return sink, nil
}

func (s *Snapshots) create(index, term uint64) (*snapshotSink, error) {
	id := snapshotID{int64(index), int32(term)}
	path := filepath.Join(s.dir, fmt.Sprintf("%v-raft%s%s", id, checkpoint.SnapshotSuffix, checkpoint.PartSuffix))
	file, err := s.fs.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o400)
	if err != nil {
		return nil, err
	}
	return &snapshotSink{store: s, index: index, term: term, path: path, file: file}, nil
}

// describe marks the sink as a snapshot that this node takes, and returns the content of its header.
func (s *snapshotSink) describe() (c checkpointData, err error) {
	if s.snap, c.timestamp, err = s.store.log.describeSnapshot(s.index); err != nil {
		return c, err
	}
	if uint64(s.snap.id.epoch) != s.term {
		return c, fmt.Errorf("snapshot at index %d has term %d, but its last batch has epoch %d",
			s.index, s.term, s.snap.id.epoch)
	}
	c.epoch = s.snap.id.epoch // the last batch may be a barrier, which the image does not reflect
	c.kraftVersion = s.snap.kraft.version
	c.voters = s.snap.kraft.voters
	c.ancestry = s.snap.ancestry
	if s.store.log.mode != mode.Observer { // an observer's indexes mean nothing to other nodes
		c.position = s.snap.position()
	}
	return c, nil
}

// ID implements raft.SnapshotSink.
func (s *snapshotSink) ID() string { return s.snap.id.String() }

// Write implements io.Writer.
func (s *snapshotSink) Write(b []byte) (int, error) {
	n, err := s.file.WriteAt(b, s.snap.size)
	s.snap.size += int64(n)
	return n, err
}

// Close implements raft.SnapshotSink.
func (s *snapshotSink) Close() error {
	if s.file == nil {
		return nil // raft also closes a sink that WriteSnapshot has closed
	}
	err := s.file.Sync()
	fromLeader := s.snap.id == bootstrapID // describe and InstallFetched set the id of all others
	if err == nil && fromLeader {
		err = s.receive()
	}
	// A snapshot from the leader may have replaced the log while this one was written. If the older one became the
	// newest, there would be a gap between it and the log.
	if newest := s.store.current().id; err == nil && s.snap.id.endOffset < newest.endOffset {
		err = fmt.Errorf("snapshot %v is obsolete: snapshot %v was installed meanwhile", s.snap.id, newest)
	}
	err = errors.Join(err, s.file.Close())
	s.file = nil
	if err != nil {
		return errors.Join(err, s.store.fs.Remove(s.path))
	}
	if s.snap.received {
		s.snap.received = false
		err = s.store.install(s.snap, s.path)
	} else {
		err = s.store.rename(s.path, s.store.path(s.snap.id))
	}
	if err == nil {
		s.store.makeNewest(s.snap)
	}
	return err
}

// receive validates the bytes that the leader has sent. It rejects a snapshot that does not match raft's request or
// that this node does not need.
func (s *snapshotSink) receive() error {
	b := make([]byte, s.snap.size)
	if _, err := s.file.ReadAt(b, 0); err != nil {
		return err
	}
	c, err := readCheckpoint(b)
	if err != nil {
		return fmt.Errorf("the snapshot from the leader is corrupt: %w", err)
	}
	snap := c.snapshot(snapshotID{c.position.endOffset, int32(s.term)})
	snap.size = s.snap.size
	snap.received = true
	// The leader's index may be too low for this voter's numbering. The request then has the end offset as its index,
	// which is above all indexes that this voter can have before that offset.
	if int64(s.index) == snap.id.endOffset && snap.index > 0 {
		snap.index = max(snap.index, s.index)
		snap.kraft.index = snap.index
	}
	matchesRequest := snap.index == s.index && uint64(c.epoch) == s.term
	indexIsPossible := int64(snap.index) <= snap.id.endOffset // every batch has at least one offset
	voters := snap.kraft.configuration(s.store.log.static)
	switch {
	case !matchesRequest || !indexIsPossible:
		return fmt.Errorf(
			"the snapshot from the leader has index %d, term %d and end offset %d, but the request has index %d and term %d",
			snap.index, c.epoch, snap.id.endOffset, s.index, s.term)
	case snap.kraft.voters != nil && !sameVoters(voters, s.voters):
		// raft takes the voters from the request, but the next startup takes them from the file.
		return fmt.Errorf("the snapshot from the leader has the voters %v, but the request has %v",
			voters.Servers, s.voters.Servers)
	case s.store.log.Has(s.index, s.term) || s.store.current().index >= s.index:
		// Installing it would drop the later entries, which this node may have acknowledged.
		return fmt.Errorf("the snapshot from the leader ends at index %d, which this node already has", s.index)
	}
	s.snap = snap
	return s.store.log.checkReplacement(snap)
}

// snapshot returns the position and quorum state that a checkpoint's header states.
func (c *checkpointData) snapshot(id snapshotID) snapshot {
	return snapshot{
		id:       id,
		index:    c.position.index,
		ancestry: c.ancestry,
		kraft: kraftState{
			index:        c.position.index,
			version:      c.kraftVersion,
			voters:       c.voters,
			votersIndex:  c.position.votersIndex,
			votersOffset: -1,
		},
	}
}

// Cancel implements raft.SnapshotSink.
func (s *snapshotSink) Cancel() error {
	if s.file == nil {
		return nil
	}
	err := s.file.Close()
	s.file = nil
	return errors.Join(err, s.store.fs.Remove(s.path))
}

// install replaces the log with a received snapshot. A crash before the first rename leaves the log unchanged. After
// it, the next startup completes the installation.
func (s *Snapshots) install(snap snapshot, part string) error {
	received := s.path(snap.id) + checkpoint.ReceivedSuffix
	err := s.rename(part, received)
	if err == nil {
		err = s.log.restart(snap)
	}
	if err == nil {
		err = s.rename(received, s.path(snap.id))
	}
	if err != nil {
		// The files may now be those of neither log, and only a startup can complete the installation.
		s.fail.set(err)
	}
	return err
}

func (s *Snapshots) rename(from, to string) error {
	if err := s.fs.Rename(from, to); err != nil {
		return err
	}
	return s.fs.SyncDir(s.dir)
}

// WriteSnapshot writes img to a sink from Snapshots.Create and closes the sink, or cancels it after an error. now is
// the timestamp of the batches, in ms.
func WriteSnapshot(sink raft.SnapshotSink, img *metadata.Image, now int64) error {
	c, err := sink.(*snapshotSink).describe()
	if err == nil {
		err = writeCheckpoint(sink, c, img.Records(), img.Feature(metadata.MetadataVersion), c.epoch, now)
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
