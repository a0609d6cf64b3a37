package logdir

import "github.com/gregor-kafka/gregor/internal/storage/diskspace"

// Reserve returns the free space below which appends are rejected, for a file system of the given size. It does no I/O.
func (m *Manager) Reserve(total int64) int64 { return diskspace.ReserveOf(m.cfg.DiskReserve, total) }
