package commitlog

import (
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
)

// prepareIndexes runs before a read looks up offset in s. It returns ErrNotReady if the lookup would wait for a rebuild of
// the indexes, and scan does not allow that.
func prepareIndexes(s *segment.Segment, offset int64, scan txnindex.ScanPolicy) error {
	switch {
	case scan.Short && s.NeedsRebuild(offset):
		return ErrNotReady
	case scan.Pace != nil:
		return s.RebuildMissingIndexes(scan.Pace)
	}
	return nil
}
