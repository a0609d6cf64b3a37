package check

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/offline/files"
)

// damage reports corruption, or adds a note if the file is one that a crash may leave in any state.
func (p *partition) damage(file string, position, offset int64, format string, args ...any) {
	if !p.isUnsynced(file) {
		p.collector.damage(file, position, offset, format, args...)
		return
	}
	p.note(file, position, offset, "%s (the file was not synced, and recovery replaces it)", fmt.Sprintf(format, args...))
}

// crashed reports whether the broker has crashed or is still running.
func (p *partition) crashed() bool { return p.hasLogDir && !p.clean }

// isUnsynced reports whether a file is an index or a producer snapshot from the segment with the recovery point on.
// After a crash it may be behind, ahead or torn, and recovery derives it from the batches again.
func (p *partition) isUnsynced(file string) bool {
	if !p.crashed() {
		return false
	}
	kind, offset := files.Classify(file)
	if kind != files.ProducerSnapshot && kind != files.OffsetIndexFile && kind != files.TimeIndexFile && kind != files.TxnIndexFile {
		return false
	}
	next, _ := slices.BinarySearch(p.logs, offset+1)
	_, atBase := slices.BinarySearch(p.logs, offset)
	return offset >= p.recoveryPoint || atBase && (next == len(p.logs) || p.logs[next] > p.recoveryPoint)
}
