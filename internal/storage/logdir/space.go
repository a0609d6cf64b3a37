package logdir

import (
	"context"
	"fmt"
	"log/slog"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// spaceInterval is how often free space is checked. The reserve should hold the data that arrives within one interval.
// If it does not, appends fail on the full disk and are rolled back.
const spaceInterval = time.Second

// diskSpace stops appends from using the reserved disk space.
type diskSpace struct {
	fs      vfs.FS
	dirs    directories
	reserve int64 // gregor.disk.reserve.bytes
	logger  *slog.Logger
}

func (m *Manager) space() *diskSpace {
	return &diskSpace{fs: m.cfg.FS, dirs: m.dirs, reserve: m.cfg.DiskReserve, logger: m.logger}
}

// watch checks the free space periodically until ctx ends.
func (s *diskSpace) watch(ctx context.Context) {
	ticker := time.NewTicker(spaceInterval)
	defer ticker.Stop()
	for {
		s.check()
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// check blocks appends to directories with less free space than gregor.disk.reserve.bytes, so that checkpoints,
// retention and deletions still work. It unblocks them once there is enough space again.
func (s *diskSpace) check() {
	for _, d := range s.dirs.online() {
		total, free, err := s.fs.Space(d.path)
		if err != nil {
			s.logger.Warn("cannot determine the free disk space", "dir", d.path, "err", err)
			continue
		}
		reserve := s.reserveOf(total)
		full := free < reserve
		if full == d.disk.Full() {
			continue
		}
		d.disk.SetFull(full)
		if full {
			s.logger.Error("disk is full; appends are rejected until free space exceeds gregor.disk.reserve.bytes", "dir", d.path, "free", free, "reserve", reserve)
		} else {
			s.logger.Info("disk has free space again; appends are accepted", "dir", d.path, "free", free)
		}
	}
}

// checkFits returns an error if a new file of the given size would use reserved space.
func (s *diskSpace) checkFits(d *dir, size int64) error {
	total, free, err := s.fs.Space(d.path)
	if err == nil && free-size < s.reserveOf(total) {
		return fmt.Errorf("%s needs %d bytes of free space in addition to gregor.disk.reserve.bytes: %w", d.path, size, syscall.ENOSPC)
	}
	return nil
}

// reserveOf returns the reserve for a file system of the given size. It is at most 5% of that size.
func (s *diskSpace) reserveOf(total int64) int64 { return min(s.reserve, total/20) }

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
			list = append(list, Space{d.path, total, free, s.reserveOf(total), d.disk.Full()})
		}
	}
	return list
}
