package check

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/offline/files"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// damage reports corruption, or adds a note if the file is one that a crash may leave in any state.
func (p *partition) damage(file string, position, offset int64, format string, args ...any) {
	switch {
	case p.isUnsynced(file):
		p.note(file, position, offset, "%s (the file was not synced, and recovery replaces it)",
			fmt.Sprintf(format, args...))
	case p.awaitsRemoval():
		p.note(file, position, offset, "%s (the broker removes this directory)", fmt.Sprintf(format, args...))
	default:
		p.collector.damage(file, position, offset, format, args...)
	}
}

// awaitsRemoval reports whether the directory is a -delete directory that no undelete can need, such as the source of a
// completed move. The broker does not sync it, so a power loss leaves its files in any state.
func (p *partition) awaitsRemoval() bool {
	if !strings.HasSuffix(p.dir, checkpoint.DeleteDirSuffix) {
		return false
	}
	_, err := p.fs.Stat(filepath.Join(p.dir, checkpoint.DeletedNoteFile))
	return errors.Is(err, fs.ErrNotExist)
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
	if kind != files.ProducerSnapshot && !isIndex(kind) {
		return false
	}
	next, _ := slices.BinarySearch(p.logs, offset+1)
	_, atBase := slices.BinarySearch(p.logs, offset)
	// Recovery replays the whole segment that contains the recovery point.
	reachesRecoveryPoint := atBase && (next == len(p.logs) || p.logs[next] > p.recoveryPoint)
	return offset >= p.recoveryPoint || reachesRecoveryPoint
}
