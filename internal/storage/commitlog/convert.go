package commitlog

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// appendMessagesLocked appends a set in message format v0 or v1, as message.format.version requires. These formats have
// no producer IDs or leader epochs, so the epoch cache is cleared, as it is on a follower.
func (l *Log) appendMessagesLocked(v *record.Validated, o AppendOptions, c *Config) (AppendInfo, error) {
	first, err := l.firstOffsetOf(v)
	if err != nil {
		return AppendInfo{}, err
	}
	if err := v.Stamp(first, -1); err != nil {
		return AppendInfo{}, err
	}
	// The size is known only now, because Stamp compresses a set of format v0.
	if len(v.Set) > c.SegmentBytes {
		return AppendInfo{}, fmt.Errorf("%w: %d bytes, limit %d", ErrRecordListTooLarge, len(v.Set), c.SegmentBytes)
	}
	s := stampedSet{
		bytes:        v.Set,
		first:        first,
		last:         first + int64(v.LastOffsetDelta),
		maxTimestamp: v.MaxTimestamp,
		count:        v.Count,
		commits:      o.Commits,
	}
	l.epochs.Clear()
	info, err := l.writeLocked(&s, c)
	info.LogAppendTime = v.LogAppendTime
	info.Converted = v.Converted
	return info, err
}
