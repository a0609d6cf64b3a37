package logdir

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// progressInterval is how often Load logs its progress.
const progressInterval = 5 * time.Second

// Progress describes the progress of Load over all directories.
type Progress struct {
	Started time.Time // zero before Load
	Done    bool
	Elapsed time.Duration // until now, or the end of Load
	// Left is the estimated remaining time of the slowest directory, since they load in parallel. It is negative while
	// any directory has no estimate.
	Left time.Duration
	Dirs []DirProgress // in the order of the configuration
}

// unknownTime means that no estimate is available.
const unknownTime = time.Duration(-1)

// DirProgress describes the progress of loading one directory.
type DirProgress struct {
	Path           string
	Clean          bool // the last shutdown was clean
	Logs, LogsDone int64
	// After an unclean shutdown: the segments and bytes to recover in the LogsMeasured logs whose recovery has begun.
	LogsMeasured           int64
	Segments, SegmentsDone int64
	Bytes, BytesDone       int64
	Left                   time.Duration // estimate; negative if unknown
}

// loadMeter holds the counters of a directory while it is loaded.
type loadMeter struct {
	clean      atomic.Bool
	logs, done atomic.Int64
	recovery   commitlog.RecoveryMeter
	ended      atomic.Bool
}

// progress records when Load started and ended.
type progress struct {
	sync.Mutex
	started, ended time.Time
}

func (p *progress) begin(now time.Time) {
	p.Lock()
	defer p.Unlock()
	p.started = now
}

func (p *progress) end(now time.Time) {
	p.Lock()
	defer p.Unlock()
	p.ended = now
}

// times returns when Load began and how long it has taken.
func (p *progress) times(now time.Time) (started time.Time, elapsed time.Duration, done bool) {
	p.Lock()
	defer p.Unlock()
	switch {
	case p.started.IsZero():
		return p.started, 0, false
	case p.ended.IsZero():
		return p.started, now.Sub(p.started), false
	}
	return p.started, p.ended.Sub(p.started), true
}

// Progress returns the progress of Load. It may be called at any time.
func (m *Manager) Progress() Progress {
	var p Progress
	p.Started, p.Elapsed, p.Done = m.progress.times(m.cfg.Now())
	for _, d := range m.dirs {
		if !d.holdsLogs {
			continue
		}
		dp := d.progress(p.Elapsed)
		switch {
		case p.Left == unknownTime || dp.Left == unknownTime:
			p.Left = unknownTime
		default:
			p.Left = max(p.Left, dp.Left)
		}
		p.Dirs = append(p.Dirs, dp)
	}
	return p
}

// progress reads the counters of a directory that has been loading for the elapsed time. It reads the completed counts
// first, so that they never exceed the totals.
func (d *dir) progress(elapsed time.Duration) DirProgress {
	l := &d.meter
	p := DirProgress{Path: d.path, Clean: l.clean.Load()}
	p.LogsDone = l.done.Load()
	p.SegmentsDone = l.recovery.SegmentsDone.Load()
	p.BytesDone = l.recovery.BytesDone.Load()
	p.LogsMeasured = l.recovery.Logs.Load()
	p.Segments = l.recovery.Segments.Load()
	p.Bytes = l.recovery.Bytes.Load()
	p.Logs = l.logs.Load()
	if !l.ended.Load() && d.failure() == nil {
		p.Left = timeLeft(&p, elapsed)
	}
	return p
}

// timeLeft estimates the remaining load time of a directory. If logs need recovery, it extrapolates from bytes and
// assumes that the remaining logs are of average size. Otherwise it extrapolates from the number of logs.
func timeLeft(p *DirProgress, elapsed time.Duration) time.Duration {
	done, all := float64(p.LogsDone), float64(p.Logs)
	if p.Bytes > 0 && p.LogsMeasured > 0 {
		done = float64(p.BytesDone)
		all = float64(p.Bytes) * float64(p.Logs) / float64(p.LogsMeasured)
	}
	if done == 0 {
		return unknownTime
	}
	return time.Duration(float64(elapsed) * max(0, all-done) / done)
}

// report logs the progress of Load periodically until ctx ends.
func (m *Manager) report(ctx context.Context) {
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			m.logProgress(m.Progress())
		}
	}
}

// logRecovery logs the totals of the directories that were not shut down cleanly, if they have logs.
func (m *Manager) logRecovery(p Progress) {
	var logs, segments, bytes int64
	for _, d := range p.Dirs {
		if !d.Clean {
			logs += d.LogsDone
			segments += d.SegmentsDone
			bytes += d.BytesDone
		}
	}
	if logs > 0 {
		m.logger.Info("log recovery completed",
			"logs", logs,
			"segments", segments,
			"bytesChecked", bytes,
			"took", p.Elapsed.Round(time.Millisecond))
	}
}

func (m *Manager) logProgress(p Progress) {
	for _, d := range p.Dirs {
		if d.Left == 0 {
			continue // loaded, or offline
		}
		args := []any{"dir", d.Path, "loaded", d.LogsDone, "logs", d.Logs}
		if d.Bytes > 0 {
			args = append(args, "bytesChecked", d.BytesDone, "bytesFound", d.Bytes)
		}
		if d.Left != unknownTime {
			args = append(args, "left", d.Left.Round(time.Second))
		}
		m.logger.Info("loading logs", args...)
	}
}
