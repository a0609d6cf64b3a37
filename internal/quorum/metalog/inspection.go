package metalog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// An Inspection describes the metadata log as Open found it: how long it once was, and which voters and leaders its
// files name. Package ownership decides from it whether the node may start.
type Inspection struct {
	Dir   string // path of __cluster_metadata-0
	Empty bool   // the directory has no batch and no snapshot
	End   int64  // log end offset, excluding a torn tail
	Torn  int64  // size of the torn tail in bytes

	EndOffsets []RecordedEnd // files that show that the log once ended after End
	States     []RecordedState
	// Dynamic is set if the voters are stored in the log (kraft.version 1), which overrides controller.quorum.voters.
	Dynamic bool

	// LedByKafka is set if the log is not empty and nothing shows that gregor led its last epoch.
	LedByKafka bool
	// FeatureRecords are the changes of features and of a migration from ZooKeeper that follow the snapshot. They may
	// be uncommitted. They are read only if LedByKafka is set.
	FeatureRecords []metadata.Record
}

// A RecordedEnd is a file whose existence or content shows that the log once reached the offset End.
type RecordedEnd struct {
	Path   string
	Detail string
	End    int64
}

// A RecordedState is the voters and the leader according to one file.
type RecordedState struct {
	Path   string
	Detail string  // the record or field that names them, for messages
	Voters []int32 // nil if the file does not name the voters
	Leader int32   // NoNode if the file does not name a leader
}

// Inspection describes the files as Open found them.
func (s *Store) Inspection() Inspection { return s.inspection }

// Dir returns the path of the metadata log within a log directory. found reports whether it holds a non-empty segment
// or a snapshot, including a snapshot that is replacing the log.
func Dir(fsys vfs.FS, dir string) (path string, found bool) {
	path = logDir(dir)
	list, err := fsys.ReadDir(path)
	if err != nil {
		return path, false
	}
	for _, e := range list {
		id, ok := parseCheckpoint(strings.TrimSuffix(e.Name(), checkpoint.ReceivedSuffix))
		if ok && id != bootstrapID {
			return path, true
		}
		if _, ok := parseSegment(e.Name()); !ok {
			continue
		}
		if info, err := e.Info(); err == nil && info.Size() > 0 {
			return path, true
		}
	}
	return path, false
}

// inspect builds the Inspection from the loaded log and the other files in its directory.
func (s *Store) inspect() (Inspection, error) {
	l := &s.Log.mu
	empty := len(l.entries) == 0 && l.fileEnd == 0 && s.Snapshots.current().id == bootstrapID
	e := Inspection{Dir: s.dir, Empty: empty, End: l.fileEnd}
	if l.torn != nil {
		e.Torn = l.torn.size - l.torn.segment.size
	}
	e.States = s.recordedStates()
	e.Dynamic = s.Log.Voters() != nil
	e.LedByKafka = !e.Empty && !l.anchored // only gregor writes raft indexes
	if e.LedByKafka {
		e.FeatureRecords = s.Log.featureRecords()
	}
	ends, err := s.recordedEnds()
	for _, p := range ends {
		if p.End > e.End {
			e.EndOffsets = append(e.EndOffsets, p)
		}
	}
	return e, err
}

// recordedEnds lists the end offsets that the files next to the segments show. They are reliable after any crash: a
// snapshot covers only committed batches and gets its name once it is durable, a producer snapshot is written once the
// log before it is durable, and a leader epoch is recorded at the end of the log.
func (s *Store) recordedEnds() (list []RecordedEnd, err error) {
	entries, err := s.opts.FS.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		path := filepath.Join(s.dir, e.Name())
		if id, ok := parseCheckpoint(e.Name()); ok {
			detail := fmt.Sprintf("a snapshot that ends at offset %d", id.endOffset)
			list = append(list, RecordedEnd{path, detail, id.endOffset})
		}
		if end, ok := checkpoint.ParseProducersName(e.Name()); ok {
			list = append(list, RecordedEnd{path, fmt.Sprintf("written when the log ended at offset %d", end), end})
		}
	}
	path := filepath.Join(s.dir, checkpoint.LeaderEpochs)
	epochs, epochsErr := checkpoint.ReadEpochs(s.opts.FS, path)
	if !checkpoint.HasAllEntries(epochsErr) { // a corrupt file is rebuilt, and shows nothing
		epochs = nil
	}
	for _, e := range epochs {
		if e.Epoch > s.Log.mu.fileEpoch { // for the other epochs the log itself is authoritative
			detail := fmt.Sprintf("leader epoch %d began at offset %d", e.Epoch, e.StartOffset)
			list = append(list, RecordedEnd{path, detail, e.StartOffset})
		}
	}
	return list, err
}

// recordedStates lists the voters and leaders that the log, the newest snapshot and quorum-state name. The log has
// checksums, so it takes precedence over a quorum-state of the same epoch.
func (s *Store) recordedStates() (list []RecordedState) {
	l := &s.Log.mu
	kraft := l.kraft.newest()
	if kraft.voters != nil {
		path := s.Snapshots.path(s.Snapshots.current().id)
		detail := "KRAFT_VOTERS"
		if kraft.votersOffset >= 0 { // the voters come from the log, and not from the snapshot
			path = s.dir
			detail = fmt.Sprintf("KRAFT_VOTERS at offset %d", kraft.votersOffset)
		}
		list = append(list, votersState(path, detail, kraft.voters))
	}
	led := l.leader.offset >= 0
	if led {
		list = append(list, RecordedState{
			Path:   s.dir,
			Detail: fmt.Sprintf("LeaderChange of epoch %d", l.leader.epoch),
			Voters: l.leader.voters,
			Leader: l.leader.id,
		})
	}
	if !led && kraft.voters == nil {
		list = append(list, s.formattedStates()...)
	}
	c := s.State.recordedState()
	if s.State.found.LeaderEpoch > l.leader.epoch || !led {
		list = append(list, c)
	}
	return list
}

// formattedStates returns the voters that kafka-storage format has written for a log that is still empty.
func (s *Store) formattedStates() []RecordedState {
	path := s.Snapshots.path(bootstrapID)
	c, _, err := readCheckpointFile(s.opts.FS, path)
	if err != nil || c.voters == nil { // FormattedRecords reports the error
		return nil
	}
	return []RecordedState{votersState(path, "KRAFT_VOTERS", c.voters)}
}

func votersState(path, detail string, r *metadata.VotersRecord) RecordedState {
	return RecordedState{Path: path, Detail: detail, Voters: idsIn(r), Leader: NoNode}
}

// recordedState returns the voters and the leader that the file had at startup.
func (s *QuorumState) recordedState() RecordedState {
	return RecordedState{
		Path:   s.path,
		Detail: fmt.Sprintf("epoch %d", s.found.LeaderEpoch),
		Voters: s.found.voters(),
		Leader: s.found.LeaderID,
	}
}

// LoggedTopics returns those of the given topics that the log creates or removes, and for each whether it removes it.
func (s *Store) LoggedTopics(ids map[uuid.UUID]bool) (map[uuid.UUID]bool, error) {
	removed := make(map[uuid.UUID]bool)
	if len(ids) == 0 {
		return removed, nil
	}
	l := &s.Log.mu
	l.Lock()
	defer l.Unlock()
	for _, seg := range l.segments {
		bad, err := walk(seg.file, seg.size, func(batch record.Batch) error {
			if batch.IsControl() {
				return nil
			}
			records, err := DecodeBatch(batch)
			for _, r := range records {
				if r, ok := r.(*metadata.TopicRecord); ok && ids[r.TopicID] {
					removed[r.TopicID] = false
				}
				if r, ok := r.(*metadata.RemoveTopicRecord); ok && ids[r.TopicID] {
					removed[r.TopicID] = true
				}
			}
			return err
		})
		if err := errors.Join(bad, err); err != nil {
			return nil, fmt.Errorf("%s: %w", filepath.Join(s.dir, segmentName(seg.base)), err)
		}
	}
	return removed, nil
}

// AcceptLoss removes the files that show a longer log, so that later startups no longer report lost metadata. It
// deletes producer snapshots, which hold no producers here, and renames unreadable checkpoints to *.damaged.
// WriteCompanions rewrites the leader epochs. Call it before Prepare.
func (s *Store) AcceptLoss() error {
	for _, p := range s.inspection.EndOffsets {
		name := filepath.Base(p.Path)
		var err error
		switch _, isEnd := checkpoint.ParseProducersName(name); {
		case isEnd:
			err = s.opts.FS.Remove(p.Path)
		case strings.HasSuffix(name, checkpoint.SnapshotSuffix) && p.End > s.Snapshots.current().id.endOffset:
			// A snapshot that is newer than the loaded one could not be read. It is kept, because it may be the only
			// copy of its metadata.
			err = s.opts.FS.Rename(p.Path, p.Path+damagedSuffix)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// TakeOver makes this node the only voter, whichever nodes voted before. directory is the id of its metadata directory.
// The result reports that the newest snapshot still names the old voters, so that a new one is needed before any can be
// sent to another node. Call it before Prepare.
func (s *Store) TakeOver(directory uuid.UUID) (staleSnapshot bool) {
	// An empty log has its voters only in the bootstrap checkpoint.
	if c, _, err := readCheckpointFile(s.opts.FS, s.Snapshots.path(bootstrapID)); err == nil && s.inspection.Empty {
		s.Log.adoptBootstrap(c)
	}
	voters := s.Log.Voters()
	if voters == nil {
		return false // the voters are static, and the next election rewrites quorum-state
	}
	voter, _ := voterIn(voters, s.opts.NodeID)
	voter.Identity = Identity{s.opts.NodeID, cmp.Or(voter.DirectoryID, directory)}
	snap := s.Snapshots.current()
	snap.kraft.voters = votersRecord([]VoterInfo{voter})
	s.Snapshots.setNewest(snap)
	s.Log.setOnlyVoter(snap.kraft.voters)
	return snap.id != bootstrapID
}

// featureRecords returns the records after the snapshot that change a feature level or the state of a migration from
// ZooKeeper. It skips batches that cannot be decoded, which are reported when they are applied. Call it while the log
// is opened.
func (l *Log) featureRecords() (list []metadata.Record) {
	for _, e := range l.mu.entries {
		if e.control {
			continue
		}
		records, _ := DecodeBatch(record.Batch(e.data))
		for _, r := range records {
			switch r.(type) {
			case *metadata.FeatureLevelRecord, *metadata.ZkMigrationStateRecord:
				list = append(list, r)
			}
		}
	}
	return list
}
