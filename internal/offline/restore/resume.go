package restore

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/registry/store"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A prefix describes the first batches of a partition in the archive.
type prefix struct {
	end          int64 // the offset after the last batch, or -1
	bytes        int64
	transactions archive.Transactions
	schemas      *store.State // nil except for _schemas
}

func newPrefix(id topic.Partition) *prefix {
	x := &prefix{end: -1}
	if id == (topic.Partition{Topic: topic.Schemas}) {
		x.schemas = store.New()
	}
	return x
}

func (x *prefix) add(b record.Batch) {
	x.end, x.bytes = b.NextOffset(), x.bytes+int64(b.Size())
	x.transactions.Add(b)
	replaySchemas(x.schemas, b)
}

func (log *plannedPartition) partition() topic.Partition {
	return topic.Partition{Topic: log.id.Topic, Partition: log.id.Index}
}

// findResumed sets log.resumed to the batches that an interrupted restore has written to all replicas. Their directories have only
// the segments' .log files, and loading them rebuilds the other files.
func (p *plan) findResumed(ctx context.Context, log *plannedPartition) error {
	for _, node := range p.hosts(log) {
		x, err := p.trimReplica(ctx, filepath.Join(node.Dir, log.partition().String()), log)
		if err != nil {
			return err
		}
		if log.resumed == nil || x.end < log.resumed.end {
			log.resumed = x
		}
	}
	return nil
}

// trimReplica removes everything from the first batch on that is torn, missing or not from the archive. The recovery of a broker
// would instead continue after such a loss.
func (p *plan) trimReplica(ctx context.Context, dir string, log *plannedPartition) (*prefix, error) {
	x, out := newPrefix(log.partition()), p.o.out
	list, err := out.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	}
	for _, e := range list {
		path, before := filepath.Join(dir, e.Name()), x.end
		// A segment starts where the previous one ends, also at a hole in the offsets.
		if base, _, _, _ := segment.ParseName(e.Name()); err == nil && (base == x.end || x.end < 0 && base <= log.start) {
			err = p.trimSegment(ctx, path, log, x)
		}
		if err == nil && x.end == before {
			err = out.Remove(path)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case x.end < 0:
		return x, out.Remove(dir)
	}
	return x, errors.Join(checkpoint.WritePartitionMetadata(out, filepath.Join(dir, checkpoint.PartitionMetadataFile), log.id.TopicID), out.SyncDir(dir))
}

// trimSegment adds the usable batches of a .log file to x, and durably truncates the file after them.
func (p *plan) trimSegment(ctx context.Context, path string, log *plannedPartition, x *prefix) (err error) {
	file, err := p.o.out.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	size, err := file.Size()
	if err != nil {
		return err
	}
	reader := bufio.NewReaderSize(io.NewSectionReader(file, 0, size), int(min(size, appendBytes)))
	var buffer []byte
	var position int64
	for position+record.LogOverhead <= size {
		head, err := reader.Peek(record.LogOverhead)
		if err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		length := record.LogOverhead + int64(binary.BigEndian.Uint32(head[record.LogOverhead-4:]))
		if length > size-position {
			break
		}
		buffer = slices.Grow(buffer[:0], int(length))[:length]
		if _, err := io.ReadFull(reader, buffer); err != nil {
			return err
		}
		b, err := record.First(buffer)
		if err != nil || b.Verify() != nil || !log.continuesWith(b, x.end) {
			break
		}
		x.add(b)
		position += length
	}
	return errors.Join(file.Truncate(position), file.Sync())
}

// continuesWith checks the fields of a batch that have no checksum. The batches that the restore adds have the new leader epoch.
func (log *plannedPartition) continuesWith(b record.Batch, end int64) bool {
	return b.BaseOffset() >= end && b.LastOffset() >= log.start && b.LastOffset() < log.end && b.LeaderEpoch() < log.leaderEpoch
}

// resume makes all replicas end after the same prefix, and returns it. If one has not loaded with that prefix, it returns an empty
// one, and the first append empties the logs.
func (w *logWriter) resume(planned *plannedPartition) (*prefix, error) {
	x := planned.resumed
	if x == nil || x.end < 0 || slices.ContainsFunc(w.replicas, func(log replicaLog) bool { return log.DataEnd() < x.end }) {
		return newPrefix(planned.partition()), nil
	}
	for _, log := range w.replicas {
		if log.Offsets().End == x.end {
			continue
		}
		if err := log.dir.TruncateTo(log.Partition(), x.end); err != nil {
			return nil, err
		}
	}
	w.end = x.end
	return x, nil
}

// syncBytes is how much a partition grows before its replicas are synced, which limits what a power failure takes. Smaller
// partitions are left to the kernel and to the final sync.
const syncBytes = archive.ObjectSize / 2

// maybeSync starts a sync that runs concurrently with the next download.
func (w *logWriter) maybeSync(appended int) {
	if w.unsynced += appended; w.unsynced < syncBytes {
		return
	}
	w.syncing.Wait()
	w.unsynced = 0
	for _, log := range w.replicas {
		w.syncing.Go(func() { _ = log.Flush() }) // a failed sync fails the log
	}
}
