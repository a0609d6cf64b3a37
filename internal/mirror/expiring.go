package mirror

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// retainedFrom returns the offset of the first record that is within the retention.ms of configs, or the log end if there is none.
// It returns the log start offset if no record expires, or if that is unknown.
func retainedFrom(p *replica.Partition, configs map[string]string) int64 {
	ms, _ := config.Retention(configs).Limits()
	log, _, errLog := p.LeaderLog()
	o := offsetsOf(p)
	if ms < 0 || errLog != nil || !log.Config().Delete {
		return o.LogStart
	}
	kept, found, err := log.Lookup(commitlog.LookupRequest{Timestamp: max(time.Now().UnixMilli()-ms, 0), Isolation: commitlog.ReadLogEnd})
	switch {
	case err != nil:
		return o.LogStart
	case !found:
		return o.End
	}
	return max(kept.Offset, o.LogStart)
}

// expiring returns how many records of a mirrored partition are older than its retention.ms. It does not count the empty batches
// before and after them, such as the one that a leader writes after a power loss. It counts unused offsets between them, because
// finding those would take a scan of the log.
func expiring(p *replica.Partition, configs map[string]string) int64 {
	log, _, err := p.LeaderLog()
	if err != nil {
		return 0
	}
	end := retainedFrom(p, configs)
	first := log.Offsets().LogStart
	for first < end {
		if b := emptyBatchAt(log, first); b != nil {
			first = b.NextOffset()
		} else if b := emptyBatchAt(log, end-1); b != nil && b.BaseOffset() < end {
			end = b.BaseOffset()
		} else {
			return end - first
		}
	}
	return 0
}

// emptyBatchAt returns the batch that has an offset, or the next one. It returns nil if that batch has records or cannot be read.
func emptyBatchAt(log *commitlog.Log, offset int64) record.Batch {
	r, err := log.Read(offset, record.HeaderSize, commitlog.ReadLogEnd, segment.CutFirst)
	if err != nil {
		return nil
	}
	defer r.Slice.Release()
	if r.Slice.Size() < record.HeaderSize {
		return nil
	}
	header := make([]byte, record.HeaderSize)
	n, _ := r.Slice.ReadAt(header, 0) // an error leaves the batch incomplete
	b, err := record.First(header[:n])
	if err != nil || b.Count() > 0 {
		return nil
	}
	return b
}
