package check

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/startup"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// This file reports the offsets that a log lacks. It has no rules of its own for them, and asks the broker's recovery.

// survey runs the broker's recovery without changing a file. A log that no broker could load is a finding.
func (p *partition) survey(ctx context.Context) (_ *recovery.Survey, err error) {
	view := startup.NewOverlay(p.fs)
	defer func() { err = errors.Join(err, view.Close()) }()
	config := p.startup.Config(p.name, p.configs, p.assignment)
	config.Compact = config.Compact || p.compacted // the batches and the history of the topic can show that too
	config.Tiered = config.Tiered || p.tiered
	o := p.startup.LogOptions(p.name, config, p.assignment)
	o.FS = view
	o.Dir = p.dir
	o.Recovery = &commitlog.RecoveryMeter{}
	if p.name.Topic == topic.ClusterMetadata && !p.clean {
		o.Disk.EpochsShowStart.Store(false) // the start marker is about the other logs of the directory
	}
	defer context.AfterFunc(ctx, o.Recovery.Stop)()
	s, err := commitlog.Survey(o)
	if err == nil || ctx.Err() != nil {
		return s, ctx.Err()
	}
	fault := vfs.FaultOf(err)
	hasBadFile := fault == vfs.ValueFault || fault == vfs.FileFault || errors.Is(err, record.ErrCorrupt)
	// If a running broker has deleted the file, the next attempt drops the finding.
	if !hasBadFile && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	p.damage(p.dir, -1, -1, "a broker cannot load this log, so it is unknown whether offsets are missing: %v", err)
	return &recovery.Survey{}, nil
}

// reportMissing reports the result of a survey.
func (p *partition) reportMissing(s *recovery.Survey) {
	for _, r := range s.Missing {
		p.reportMissingRange(r)
	}
	for _, base := range s.MissingFiles {
		isReported := func(r recovery.MissingRange) bool { return r.First <= base && base < r.End }
		if !slices.ContainsFunc(s.Missing, isReported) {
			p.damage(p.path(base, segment.LogFile), -1, base, "the segment file is missing")
		}
	}
	// The invalid bytes alone look like a torn write, and are only a note.
	if p.torn && p.crashed() {
		for _, l := range s.Without(max(p.end(), p.logStart), s.End) {
			p.damage(p.fileAfter(l.First), -1, l.First,
				"offsets %d-%d are missing: their records were in the invalid bytes at the end of the log",
				l.First, l.End-1)
		}
	}
	if s.WrongOffset {
		last := p.offsets.prev
		p.damage(last.path, last.position, last.expected,
			"batch has corrupt offsets: it starts at %d, but the previous batch and the checkpoints put it at %d",
			last.first, last.expected)
	}
}

func (p *partition) reportMissingRange(r recovery.MissingRange) {
	offsets := fmt.Sprintf("offsets %d-%d", r.First, r.End-1)
	lossFile := filepath.Join(p.dir, checkpoint.Losses)
	file := p.fileAfter(r.First)
	isTail := r.First >= p.end()
	switch {
	case r.Kind == recovery.Skipped:
		p.note(lossFile, -1, r.First,
			"the records at %s were lost in a crash, and the log has continued after them", offsets)
	case r.Recorded:
		p.damage(lossFile, -1, r.First, "known data loss: the records at %s are lost", offsets)
	case r.Kind == recovery.Lost:
		p.damage(file, -1, r.First, "%s are missing: %v", offsets, r.Cause)
	case r.Kind == recovery.Unsynced && isTail && p.highWatermark <= r.First:
		p.note(file, -1, r.First, "%s are missing; they were neither synced nor known to be committed", offsets)
	case r.Kind == recovery.Unsynced:
		p.damage(file, -1, r.First, "%s are missing; a power loss may have taken them before they were synced", offsets)
	case p.hasCleanerOffsets() && !p.inactive:
		p.damage(file, 0, r.First,
			"%s are missing before this segment; a segment file may have been deleted or truncated", offsets)
	default: // nothing shows whether the log is compacted
		p.note(file, 0, r.First, "%s are missing before this segment; compaction may have removed them", offsets)
	}
}

// fileAfter returns the first .log file that starts after an offset, or else the last one, or else the directory.
func (p *partition) fileAfter(offset int64) string {
	if len(p.logs) == 0 {
		return p.dir
	}
	i, _ := slices.BinarySearch(p.logs, offset+1)
	return p.path(p.logs[min(i, len(p.logs)-1)], segment.LogFile)
}

// hasCleanerOffsets reports whether the partition's parent has a cleaner checkpoint, which shows whether the log was
// compacted.
func (p *partition) hasCleanerOffsets() bool {
	_, err := p.fs.Stat(filepath.Join(p.dir, "..", checkpoint.CleanerOffsets))
	return err == nil
}
