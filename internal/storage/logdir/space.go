package logdir

import (
	"context"
	"fmt"
	"log/slog"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/vfs"
)

// spaceInterval is how often free space is checked, to notice what other programs have written and what was freed. The
// node's own writes are counted as they happen; see package diskspace.
const spaceInterval = time.Second

// A directory gets its reserve file after holdDelay, or at once if less than holdBelow bytes are free. The short-lived
// brokers of tests therefore stay small.
const (
	holdDelay = time.Minute
	holdBelow = 4 << 30
)

// diskSpace checks the free space of the directories, and maintains their reserve files.
type diskSpace struct {
	fs      vfs.FS
	dirs    directories
	reserve int64                               // gregor.disk.reserve.bytes
	observe func(dir string, total, free int64) // may be nil
	logger  *slog.Logger

	// These belong to the goroutine that calls check.
	age              time.Duration
	full, holdFailed map[*dir]bool // what was last logged
}

func (m *Manager) space() *diskSpace {
	return &diskSpace{
		fs:         m.cfg.FS,
		dirs:       m.dirs,
		reserve:    m.cfg.DiskReserve,
		observe:    m.cfg.OnSpace,
		logger:     m.logger,
		full:       map[*dir]bool{},
		holdFailed: map[*dir]bool{},
	}
}

// attachSpace gives each directory its account.
func (m *Manager) attachSpace() {
	ledger := m.cfg.Space
	if ledger == nil {
		ledger = diskspace.New(m.cfg.FS, append([]string{m.cfg.MetadataDir}, m.cfg.Dirs...), m.cfg.DiskReserve)
	}
	for _, d := range m.dirs {
		d.space = ledger.Dir(d.path)
		d.disk.Space = d.space
	}
}

// loadSpace measures the directories before anything is written to them, and makes room where a startup would find
// none.
func (m *Manager) loadSpace() {
	if m.cfg.Space == nil {
		return
	}
	partitions := 0 // of all directories, because they share the metadata log
	for _, d := range m.dirs {
		partitions += len(d.listing.live)
	}
	for _, d := range m.dirs {
		if d.failure() != nil {
			continue
		}
		wanted, exhausted := d.space.Load(partitions)
		if wanted > 0 {
			m.reclaim(d, wanted, exhausted)
		}
	}
}

// watch checks the free space periodically until ctx ends.
func (s *diskSpace) watch(ctx context.Context) {
	s.check()
	for periodic.Wait(ctx, spaceInterval) {
		s.check()
	}
}

// check measures each directory that is online.
func (s *diskSpace) check() {
	for _, d := range s.dirs {
		if d.failure() != nil {
			continue
		}
		level, err := d.space.Measure()
		if err != nil {
			s.logger.Warn("cannot determine the free disk space", "dir", d.path, "err", err)
			continue
		}
		s.maybeHold(d, level)
		if d.holdsLogs {
			s.report(d, level)
		}
	}
	s.age += spaceInterval
}

// maybeHold creates or refills the reserve file if that is due. An in-memory disk gets one only if it is small.
func (s *diskSpace) maybeHold(d *dir, level diskspace.Level) {
	// The delay keeps the short-lived brokers of tests small.
	spaceIsLow := level.Free < holdBelow
	delayHasPassed := d.onHost && s.age >= holdDelay
	if !spaceIsLow && !delayHasPassed {
		return
	}
	err := d.space.Hold(level)
	if err != nil && !s.holdFailed[d] {
		s.logger.Warn("cannot allocate the reserve file; retrying, because the node needs it if another program fills the disk",
			"dir", d.path,
			"err", err)
	}
	s.holdFailed[d] = err != nil
}

// report passes a measurement on, and logs when the disk becomes full or has space again.
func (s *diskSpace) report(d *dir, level diskspace.Level) {
	if s.observe != nil {
		s.observe(d.path, level.Total, level.Free)
	}
	switch {
	case level.Full() && !s.full[d]:
		s.logger.Error("disk is full; appends are rejected until free space exceeds gregor.disk.reserve.bytes",
			"dir", d.path,
			"free", level.Free,
			"reserve", level.Reserve)
	case !level.Full() && s.full[d]:
		s.logger.Info("disk has free space again; appends are accepted", "dir", d.path, "free", level.Free)
	}
	s.full[d] = level.Full()
}

// checkFits returns an error if a new file of the given size would use reserved space.
func (s *diskSpace) checkFits(d *dir, size int64) error {
	total, free, err := s.fs.Space(d.path)
	if err == nil && free-size < diskspace.ReserveOf(s.reserve, total) {
		return fmt.Errorf("%s needs %d bytes of free space in addition to gregor.disk.reserve.bytes: %w",
			d.path, size, syscall.ENOSPC)
	}
	return nil
}

// A Space describes the disk space of a log directory.
type Space struct {
	Path        string
	Total, Free int64 // bytes of the file system
	Reserve     int64 // appends are rejected when Free is below this
	Full        bool  // appends are being rejected
}

// Spaces returns the disk space of the online log directories. It omits those whose free space cannot be read.
func (m *Manager) Spaces() []Space { return m.space().list() }

func (s *diskSpace) list() (list []Space) {
	for _, d := range s.dirs.online() {
		if total, free, err := s.fs.Space(d.path); err == nil {
			list = append(list, Space{
				Path:    d.path,
				Total:   total,
				Free:    free,
				Reserve: diskspace.ReserveOf(s.reserve, total),
				Full:    d.space.Full(),
			})
		}
	}
	return list
}

// Reserve returns the free space below which appends are rejected, for a file system of the given size. It does no I/O.
func (m *Manager) Reserve(total int64) int64 { return diskspace.ReserveOf(m.cfg.DiskReserve, total) }
