package logdir

import (
	"fmt"
	"iter"
	"maps"
	"strings"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// IgnoresCase reports whether a log directory is on a case-insensitive file system, as is the default on Windows and
// macOS. This broker then cannot host two topics whose names differ only in case.
func (m *Manager) IgnoresCase() bool { return m.ignoresCase.Load() }

// ignoresCase looks for the lock file of a locked directory under its name in upper case.
func ignoresCase(fsys vfs.FS, d *dir) bool {
	_, err := fsys.Stat(d.file(strings.ToUpper(checkpoint.LockFile)))
	return err == nil
}

// checkCase returns an error if the new log of p could share its directory with another partition. It considers all
// log directories, because logs move between them. The caller has reserved p, so a concurrent creation sees it.
func (m *Manager) checkCase(p topic.Partition) error {
	if !m.IgnoresCase() {
		return nil
	}
	var other string
	find := func(partitions iter.Seq[topic.Partition]) {
		for q := range partitions {
			// A directory's name includes the partition number, so only equal numbers collide.
			if q.Partition == p.Partition && q.Topic != p.Topic && strings.EqualFold(q.Topic, p.Topic) {
				other = q.Topic
			}
		}
	}
	m.registry.mu.RLock()
	find(maps.Keys(m.registry.logs))
	find(maps.Keys(m.registry.reserved))
	m.registry.mu.RUnlock()
	for _, d := range m.dirs {
		d.mu.Lock()
		find(maps.Keys(d.mu.parked))
		d.mu.Unlock()
	}
	if other != "" {
		return fmt.Errorf("the file system ignores case, and topic %s has a directory with the same name; delete one of the topics",
			other)
	}
	return nil
}
