package groups

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Topic is a topic that is being mirrored.
type Topic struct {
	ID         uuid.UUID
	Partitions int
	Since      int64 // see mirrorstate.Topic
	Adopted    bool
}

// Options configure a Syncer.
type Options struct {
	Name    string // of the mirror
	Source  *source.Cluster
	Groups  *group.Coordinator
	Selects func(group string) bool // it is called concurrently
	Topics  func() map[string]Topic // by name

	// Positions lowers each position to the local high watermark, and adds the leader epoch of the preceding record. An offset
	// of -1 means that the partition's leader did not tell. It is called at most once in a round.
	Positions func(context.Context, []mirroring.Position) []mirroring.Position

	// EnsureOffsetsTopic creates __consumer_offsets. It is called only if there is an offset to copy.
	EnsureOffsetsTopic func(context.Context) error

	// CheckCluster returns an error if metadata is not that of the mirror's source.
	CheckCluster func(*source.Metadata) error
	// Change changes the mirror, and waits until this broker's metadata has the change.
	Change func(context.Context, mirrorstate.Change) (mirrorstate.Result, error)
	// Delay returns how long copied offsets are kept after the source has deleted them. They are kept forever unless follows, or
	// if Delay is nil.
	Delay func() (d time.Duration, follows bool)

	Now    func() time.Time // default time.Now
	Logger *slog.Logger     // nil disables logging
}

// A Syncer copies the offsets of the groups that this broker coordinates. Its methods may be called concurrently.
type Syncer struct {
	o      Options
	status atomic.Pointer[mirroring.Groups]

	// turn holds a token during a round, and guards the fields after it.
	turn chan struct{}
	// checked has, for each group, the leader epochs of the partitions at the time that all its copied offsets were last
	// compared with the logs. A recovery truncates a log and raises its epoch, so the offsets are then compared again.
	checked map[string]*leaderEpochs
	epochs  *leaderEpochs // of the latest round
	// gone are the groups with copied offsets that the source does not list, and has no offsets for.
	gone map[string]bool

	seen    map[useKey]observation
	since   map[problemKey]int64
	configs configStatus
}

// New returns a Syncer. It does nothing until Sync is called.
func New(o Options) *Syncer {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Syncer{o: o, turn: make(chan struct{}, 1), gone: map[string]bool{}}
	s.status.Store(&mirroring.Groups{})
	return s
}

// Status returns the result of the last round. Synced is 0 until a round has succeeded.
func (s *Syncer) Status() mirroring.Groups {
	status := *s.status.Load()
	status.TakenOver, status.Problems = slices.Clone(status.TakenOver), slices.Clone(status.Problems)
	return status
}

// Sync runs one round, after the current one has ended. The result has an Error or Problems unless all selected groups of this broker
// have been copied as far as the local high watermarks allow.
func (s *Syncer) Sync(ctx context.Context) mirroring.Groups { return s.sync(ctx, true) }

// Poll is like Sync, but reads the configs only if that is due.
func (s *Syncer) Poll(ctx context.Context) { s.sync(ctx, false) }

func (s *Syncer) sync(ctx context.Context, allConfigs bool) mirroring.Groups {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		status := s.Status()
		status.Error = "the previous copy of group offsets has not ended: " + ctx.Err().Error()
		return status
	}
	before, began := s.Status(), s.o.Now()
	r := &round{Syncer: s, topics: s.o.Topics(), groups: map[string]*groupState{}, replaced: map[string]bool{}, began: began.UnixMilli()}
	if s.o.Delay != nil {
		r.delay, r.deletes = s.o.Delay()
	}
	if allConfigs {
		s.configs.read = 0
	}
	r.run(ctx)
	status := r.result(before)
	if status.Error == "" {
		status.Synced = began.UnixMilli()
	}
	s.logChanges(ctx, before, status)
	s.status.Store(&status)
	return s.Status()
}

func (s *Syncer) logChanges(ctx context.Context, before, after mirroring.Groups) {
	for _, id := range after.TakenOver {
		if _, known := slices.BinarySearch(before.TakenOver, id); !known {
			s.o.Logger.Info("a client has used a group on this cluster, so its offsets are not copied until they change at the source", "group", id)
		}
	}
	if after.Error == "" && after.Failing() && !before.Failing() && ctx.Err() == nil {
		s.o.Logger.Warn("a group does not follow the source", "group", after.Problems[0].Group, "cause", after.Problems[0].Cause)
	}
	if after.Error != "" && before.Error == "" && ctx.Err() == nil {
		s.o.Logger.Warn("failed to copy some group offsets; retrying", "err", after.Error)
	}
}

// Count returns the number of the source's groups that a mirror would select.
func Count(ctx context.Context, from *source.Cluster, selects func(group string) bool) (int, error) {
	listed, err := from.ListGroups(ctx)
	if err != nil {
		return 0, err
	}
	return len(slices.DeleteFunc(listed, func(g source.Group) bool { return !selects(g.ID) })), nil
}
