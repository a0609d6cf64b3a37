package logdir

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// A scrub verifies a log in parts that take about scrubPartSeconds at its rate, and has a file open only during a part.
const (
	scrubPartSeconds = 2
	scrubPartMin     = 1 << 20
	scrubPartMax     = 64 << 20
)

// A ScrubReport describes a completed scrub of all logs and the corruption that was known at its end. The report of a
// scrub from before startup has only Ended and Damage.
type ScrubReport struct {
	Started, Ended time.Time
	Logs           int
	Bytes          int64
	Damage         []ScrubCorruption
}

// A ScrubCorruption is a quarantined range and the log that it belongs to.
type ScrubCorruption struct {
	Partition topic.Partition
	Dir       string
	commitlog.Quarantined
}

// ScrubProgress describes the progress of the current or last scrub.
type ScrubProgress struct {
	Running        bool
	Logs, LogsDone int64
	Bytes          int64 // read
}

// A Scrubber periodically reads all logs, so that corruption is found while other replicas still have intact copies.
type Scrubber struct {
	registry *registry
	interval time.Duration      // gregor.scrub.interval.ms
	pace     throttle.Throttler // gregor.scrub.bytes.per.second
	partSize int64
	dirs     *directories
	fs       vfs.FS
	now      func() time.Time
	logger   *slog.Logger

	state checkpoint.ScrubState // belongs to run

	running           atomic.Bool
	logs, done, bytes atomic.Int64 // of the current or last scrub
	last              atomic.Pointer[ScrubReport]
}

func (s *Scrubber) init(m *Manager) {
	s.registry = &m.registry
	s.dirs = &m.dirs
	s.fs = m.cfg.FS
	s.interval = m.cfg.ScrubInterval
	rate := float64(m.cfg.ScrubBytesPerSecond)
	s.pace.SetRate(rate)
	s.partSize = int64(min(max(rate*scrubPartSeconds, scrubPartMin), scrubPartMax))
	s.now = m.cfg.Now
	s.logger = m.logger
}

func (s *Scrubber) begin(logs int) {
	s.logs.Store(int64(logs))
	s.done.Store(0)
	s.bytes.Store(0)
	s.running.Store(true)
}

// Progress returns the progress of the current scrub, or of the last one if none is running.
func (s *Scrubber) Progress() ScrubProgress {
	return ScrubProgress{
		Running:  s.running.Load(),
		LogsDone: s.done.Load(),
		Logs:     s.logs.Load(),
		Bytes:    s.bytes.Load(),
	}
}

// Last returns the report of the last completed scrub, or nil.
func (s *Scrubber) Last() *ScrubReport { return s.last.Load() }

// run scrubs all logs every gregor.scrub.interval.ms until ctx ends.
func (s *Scrubber) run(ctx context.Context) {
	s.restore(ctx)
	if ctx.Err() != nil {
		return
	}
	wait := firstScrubDelay(s.state, s.interval, s.now())
	for backoff.Sleep(ctx, wait) == nil {
		if err := s.scrub(ctx); err != nil {
			return
		}
		wait = s.interval
	}
	if len(s.corruptions()) > 0 { // readers may have found ranges since the last save
		s.save()
	}
}

// scrub starts or continues a scrub. It reads the logs in partition order, at no more than
// gregor.scrub.bytes.per.second. Each log quarantines and reports its own corrupt ranges. The only possible error is
// that of ctx.
func (s *Scrubber) scrub(ctx context.Context) error {
	var partitions []topic.Partition
	for _, e := range s.registry.entries() {
		partitions = append(partitions, e.log.Partition())
	}
	slices.SortFunc(partitions, topic.Partition.Compare)
	s.begin(len(partitions))
	defer s.running.Store(false)
	defer s.save()
	s.state.Saved = s.now()
	if s.state.Started.IsZero() {
		s.state.Started = s.now()
	}
	for _, p := range partitions {
		// A scrub that continues after a restart skips the partitions before state.Next, and resumes that one at its
		// offset.
		order := p.Compare(partitionAt(s.state.Next))
		if order > 0 {
			s.state.Next = scrubPlace(p, 0)
		}
		if order >= 0 {
			s.scrubLog(ctx, p)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		s.done.Add(1)
	}
	r := &ScrubReport{
		Started: s.state.Started,
		Ended:   s.now(),
		Logs:    len(partitions),
		Bytes:   s.bytes.Load(),
		Damage:  s.corruptions(),
	}
	s.state = checkpoint.ScrubState{Ended: r.Ended}
	s.last.Store(r)
	s.logger.Info("scrub of all logs completed",
		"logs", r.Logs,
		"bytes", r.Bytes,
		"took", r.Ended.Sub(r.Started).Round(time.Millisecond),
		"corruptRanges", len(r.Damage))
	return nil
}

// scrubLog verifies a partition from state.Next on. It stops at the present log end, because the log may grow faster
// than it is read. It looks the log up for each part, because the partition may be moved or deleted.
func (s *Scrubber) scrubLog(ctx context.Context, p topic.Partition) {
	pace := func(n int) error {
		s.bytes.Add(int64(n))
		return s.pace.Use(ctx, n)
	}
	e, ok := s.registry.entry(p)
	if !ok {
		return
	}
	c := segment.ScrubCursor{Offset: s.state.Next.Offset}
	end := e.log.Offsets().End
	for ; ok && c.Offset <= end; e, ok = s.registry.entry(p) {
		done, err := e.log.ScrubPart(&c, s.partSize, pace)
		if ctx.Err() != nil {
			return
		}
		s.logFailure(e.log, err)
		s.state.Next.Offset = c.Offset
		if s.now().Sub(s.state.Saved).Abs() >= scrubSaveInterval { // the clock may have been set back
			s.save()
		}
		if done {
			return
		}
	}
}

// logFailure logs a read error, unless the log has reported a failure itself or is gone.
func (s *Scrubber) logFailure(l *commitlog.Log, err error) {
	current, _ := s.registry.entry(l.Partition())
	if err != nil && l.Failed() == nil && current.log == l {
		s.logger.Error("scrub cannot read a log", "partition", l.Partition(), "err", err)
	}
}

// corruptions lists the quarantined ranges of all logs.
func (s *Scrubber) corruptions() (list []ScrubCorruption) {
	for _, e := range s.registry.entries() {
		for _, q := range e.log.Quarantine() {
			list = append(list, ScrubCorruption{Partition: e.log.Partition(), Dir: e.log.Dir(), Quarantined: q})
		}
	}
	return list
}
