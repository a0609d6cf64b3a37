package metalog

import (
	"errors"
	"log/slog"
	"time"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options configure a Store. All fields up to SnapshotBytes must be set.
type Options struct {
	FS        vfs.FS
	Dir       string // log directory that holds __cluster_metadata-0 (metadata.log.dir)
	NodeID    int32
	ClusterID string
	Logger    *slog.Logger
	Now       func() time.Time

	// SnapshotBytes is how much the log must grow before a snapshot is due. It is also the segment size.
	SnapshotBytes int64

	Mode        mode.Mode // from the configuration; see Store.Mode
	Voters      []int32   // controller.quorum.voters
	DirectoryID uuid.UUID // id of this node's metadata directory
	TakeOver    bool      // the caller is going to call Store.TakeOver, unless this node is already the only voter
}

// A Store is an open metadata log directory. Its methods may be called concurrently, except where they say when to
// call them.
type Store struct {
	Log       *Log
	Snapshots *Snapshots
	State     *QuorumState

	opts       Options
	dir        string
	fail       *failure
	mode       mode.Mode
	isNew      bool
	inspection Inspection
}

// Open reads a metadata log, which may be missing, and changes no file. It returns the image of the newest readable
// snapshot; Log.Replay yields the batches after it. Corrupt files are reported as a *CorruptError. The caller must hold
// the lock of the log directory, and call Prepare before anything writes to the store.
func Open(o Options) (*Store, *metadata.Image, error) {
	s := &Store{opts: o, dir: logDir(o.Dir), fail: newFailure()}
	static := o.Voters
	if o.ignoresOtherVoters() {
		static = []int32{o.NodeID}
	}
	s.Log = &Log{
		fs:           o.FS,
		dir:          s.dir,
		nodeID:       o.NodeID,
		mode:         o.Mode,
		static:       configurationOf(static),
		files:        make(chan struct{}, 1),
		now:          o.Now,
		logger:       o.Logger,
		fail:         s.fail,
		segmentBytes: o.SnapshotBytes,
	}
	s.Snapshots = &Snapshots{fs: o.FS, dir: s.dir, clusterID: o.ClusterID, log: s.Log, fail: s.fail}
	img, err := s.load()
	if err != nil {
		return nil, nil, errors.Join(err, s.Close())
	}
	return s, img, nil
}

// ignoresOtherVoters reports whether this node is going to be the only voter whatever its files say. Package ownership
// rejects the startup if that is unsafe.
func (o *Options) ignoresOtherVoters() bool { return o.Mode == mode.Standalone || o.TakeOver }

// Mode returns Options.Mode, except that it returns mode.OnlyVoter for a voter that Open found to be the only one.
func (s *Store) Mode() mode.Mode { return s.mode }

// IsNew reports whether Open found an empty log of which this node may write the first batch.
func (s *Store) IsNew() bool { return s.isNew }

// Prepare creates the directory and repairs what a crash has left: a torn tail, partial snapshots and an interrupted
// snapshot installation.
func (s *Store) Prepare() error {
	if err := s.createDir(); err != nil {
		return err
	}
	return errors.Join(s.Snapshots.removeParts(), s.Log.repairFiles(), s.Snapshots.nameReceived())
}

func (s *Store) createDir() error {
	if s.exists(s.dir) {
		return nil
	}
	if err := vfs.MkdirAll(s.opts.FS, s.dir, filemode.Dir); err != nil {
		return err
	}
	return s.opts.FS.SyncDir(s.opts.Dir)
}

// Fail makes the store reject all further writes with err. Only the first failure is kept.
func (s *Store) Fail(err error) { s.fail.set(err) }

// Err returns the error that made the store unwritable, or nil.
func (s *Store) Err() error { return s.fail.get() }

// Failed returns a channel that is closed when the store becomes unwritable.
func (s *Store) Failed() <-chan struct{} { return s.fail.done }

// Close closes the files. It writes nothing; see RecordShutdown.
func (s *Store) Close() error { return s.Log.close() }
