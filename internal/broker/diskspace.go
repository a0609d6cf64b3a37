package broker

import (
	"context"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
)

// countDiskSpace routes all writes through the ledger of disk space. It must follow observeDisks, so that the monitor sees
// only the errors of the disks, and its probes do not use the reserve file.
func (b *Broker) countDiskSpace(_ context.Context, c *config.Broker) error {
	b.space = diskspace.New(b.fs, append([]string{metadataDir(c)}, c.LogDirs()...), c.Long("gregor.disk.reserve.bytes"))
	b.fs = b.space.FS()
	return nil
}

// metadataSpace returns the account of the directory that holds the metadata log.
func (b *Broker) metadataSpace(c *config.Broker) *diskspace.Dir {
	return b.space.Dir(filepath.Clean(metadataDir(c)))
}
