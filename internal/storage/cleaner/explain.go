package cleaner

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A Report explains the compaction state of a topic: why records are kept and when they will be removed.
type Report struct {
	Topic      string
	Partitions []PartitionReport
	Cleaner    Overview
}

// An Overview describes the state of the cleaner as a whole.
type Overview struct {
	Enabled bool
	Threads int
	// Running lists the cleanings in progress, including forced ones.
	Running []RunningReport
	// Next is the log that an idle thread would clean now, or nil.
	Next      *NextReport
	BackoffMs int64
	Skipped   map[Skip]int // number of compacted logs that are not due, by reason
}

// A RunningReport describes a cleaning in progress.
type RunningReport struct {
	Partition string
	Progress  ProgressReport
}

// A NextReport describes the log that will be cleaned next.
type NextReport struct {
	Partition  string
	DirtyRatio float64
	Overdue    bool // max.compaction.lag.ms is exceeded
}

// A PartitionReport explains one partition. Sizes are of .log files.
type PartitionReport struct {
	Partition int32
	Directory string
	Compacted bool
	Deleted   bool   // cleanup.policy includes delete
	State     string // idle, cleaning, deleting, aborted or paused

	Segments       int
	Bytes          int64
	CleanBytes     int64 // below the first dirty offset
	CleanableBytes int64 // dirty and cleanable now
	HeldBytes      int64 // dirty but not cleanable yet

	DirtyRatio    float64
	MinDirtyRatio float64
	MissingBytes  int64 // cleanable bytes still needed to exceed MinDirtyRatio
	Due           bool
	Skip          Skip // why it is not due
	Uncleanable   string

	// OverdueAt is the time at which max.compaction.lag.ms makes the log due, regardless of its dirty ratio.
	OverdueAt *time.Time

	LogStart         int64
	FirstDirty       int64
	FirstUncleanable int64
	LastStable       int64
	HighWatermark    int64
	End              int64

	// Limit is the reason why a cleaning cannot go past FirstUncleanable.
	Limit       Limit
	Transaction *OpenTransaction
	// YoungUntil is the time at which the segment at FirstUncleanable becomes older than min.compaction.lag.ms.
	YoungUntil *time.Time

	// OutOfSync are the replicas for which tombstones and transaction markers are kept past delete.retention.ms.
	OutOfSync []int32

	// Undecided lists the transactions whose marker was lost to corruption.
	Undecided []UndecidedTxn

	Progress *ProgressReport
	Last     *Outcome // the last cleaning since broker startup, or nil
}

// An UndecidedTxn is a transaction that may have been committed or aborted.
type UndecidedTxn struct {
	ProducerID  int64
	FirstOffset int64
	EndOffset   int64 // exclusive
}

// An OpenTransaction holds back the last stable offset.
type OpenTransaction struct {
	ProducerID    int64
	ProducerEpoch int16
	FirstOffset   int64
	Since         time.Time // timestamp of its first batch, by the producer's clock
	LastWrite     time.Time // timestamp of its last batch
}

// Explain reports on the partitions of a topic that this broker hosts.
func (m *Manager) Explain(topicName string) (*Report, error) {
	r := &Report{Topic: topicName, Cleaner: m.overview()}
	now := m.now()
	for l, dir := range m.logs.Placed() {
		if l.Partition().Topic != topicName {
			continue
		}
		p, err := m.explain(l, dir, now)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", l.Partition(), err)
		}
		r.Partitions = append(r.Partitions, *p)
	}
	if len(r.Partitions) == 0 {
		return nil, fmt.Errorf("%s: %w", topicName, ErrUnknownPartition)
	}
	slices.SortFunc(r.Partitions, func(a, b PartitionReport) int { return int(a.Partition) - int(b.Partition) })
	return r, nil
}

func (m *Manager) overview() Overview {
	cfg := m.config()
	o := Overview{Enabled: cfg.Enabled, Threads: cfg.threads(), BackoffMs: cfg.Backoff.Milliseconds()}
	now := m.now()
	for l := range m.logs.Placed() {
		if t, _ := m.states.running(l.Partition()); t != nil && t.cleaning != nil {
			o.Running = append(o.Running, RunningReport{l.Partition().String(), t.cleaning.report(now)})
		}
	}
	found := m.choose(now)
	o.Skipped = found.skipped
	if best := found.best; best != nil {
		o.Next = &NextReport{best.partition().String(), best.ratio, best.overdue}
	}
	return o
}

func (c *cleaning) report(now time.Time) ProgressReport {
	r := reportProgress(&c.progress, &c.plan, now.Sub(c.started))
	r.Forced = c.forced
	return r
}

func (m *Manager) explain(l *commitlog.Log, dir string, now time.Time) (*PartitionReport, error) {
	p := l.Partition()
	config := l.Config()
	s := layoutOf(l)
	a, err := assess(s, m.checkpoints.get(dir, p), &config, now)
	if err != nil {
		return nil, err
	}
	r := &PartitionReport{
		Partition:     p.Partition,
		Directory:     dir,
		Compacted:     config.Compact,
		Deleted:       config.Delete,
		State:         m.states.name(p),
		Segments:      len(s.segments),
		Bytes:         l.Size(),
		LogStart:      s.logStart,
		LastStable:    s.lastStable,
		HighWatermark: s.highWatermark,
		End:           s.end,
	}
	if err := r.explainUndecided(l); err != nil || !config.Compact {
		return r, err
	}
	r.explainAssessment(s, &a, config.MinCleanableRatio)
	r.OutOfSync = m.outOfSync(p)
	if err := r.explainLimit(l, s, &a, &config); err != nil {
		return nil, err
	}
	m.explainState(r, p, dir, now)
	return r, nil
}

// explainAssessment adds the ranges of the log, and whether it is due.
func (r *PartitionReport) explainAssessment(s *logLayout, a *assessment, minRatio float64) {
	r.CleanBytes = a.cleanBytes
	r.CleanableBytes = a.cleanableBytes
	r.HeldBytes = a.heldBytes
	r.DirtyRatio = a.ratio
	r.MinDirtyRatio = minRatio
	r.MissingBytes = a.missingBytes(minRatio)
	r.FirstDirty = a.firstDirty
	r.FirstUncleanable = a.firstUncleanable
	r.Limit = a.limit
	r.Due = a.eligible
	r.Skip = a.skip(s)
	if !a.overdueAt.IsZero() {
		r.OverdueAt = &a.overdueAt
	}
}

func (r *PartitionReport) explainUndecided(l *commitlog.Log) error {
	list, err := l.UndecidedTxns()
	for _, u := range list {
		r.Undecided = append(r.Undecided, UndecidedTxn(u))
	}
	return err
}

// explainState adds the log's task state, uncleanable reason and last outcome to r.
func (m *Manager) explainState(r *PartitionReport, p topic.Partition, dir string, now time.Time) {
	if t, paused := m.states.running(p); t != nil || paused {
		r.Due = false
		r.Skip = SkipBusy
		if t != nil && t.cleaning != nil {
			progress := t.cleaning.report(now)
			r.Progress = &progress
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if reason := m.mu.uncleanable[dir][p]; reason != nil {
		r.Due = false
		r.Skip = SkipUncleanable
		r.Uncleanable = reason.Error()
	}
	r.Last = m.mu.lastOutcome[p]
}

// explainLimit adds details on the open transaction or young segment that determines the first uncleanable offset.
func (r *PartitionReport) explainLimit(l *commitlog.Log, s *logLayout, a *assessment, c *commitlog.Config) error {
	switch a.limit {
	case LimitTransaction:
		for _, p := range l.ProducersInTransaction() {
			if p.TxnStartOffset != s.lastStable {
				continue
			}
			r.Transaction = &OpenTransaction{ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch,
				FirstOffset: p.TxnStartOffset, LastWrite: time.UnixMilli(p.LastTimestamp)}
			since, err := timeAt(l, p.TxnStartOffset)
			r.Transaction.Since = since
			return err
		}
	case LimitMinLag:
		for _, seg := range s.sealed() {
			if seg.base == a.firstUncleanable {
				largest, err := seg.largest()
				until := time.UnixMilli(largest + c.MinCompactionLagMs)
				r.YoungUntil = &until
				return err
			}
		}
	}
	return nil
}

// timeAt returns the timestamp of the batch that holds an offset, or the zero time if the batch is not on disk.
func timeAt(l *commitlog.Log, offset int64) (time.Time, error) {
	read, err := l.Read(offset, 1, commitlog.ReadLogEnd, segment.WholeFirst)
	if errors.Is(err, commitlog.ErrOffsetOutOfRange) || err == commitlog.ErrOffsetRemote {
		return time.Time{}, nil
	}
	defer read.Slice.Release()
	header := make(record.Batch, record.HeaderSize)
	if err != nil || read.Slice.Size() < len(header) {
		return time.Time{}, err
	}
	if _, err := read.Slice.ReadAt(header, 0); err != nil {
		return time.Time{}, err
	}
	return time.UnixMilli(header.BaseTimestamp()), nil
}
