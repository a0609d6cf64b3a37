package broker

import (
	"context"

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
