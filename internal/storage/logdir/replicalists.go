package logdir

import (
	"errors"
	"io/fs"
	"maps"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The files gregor-stopped-replicas and gregor-adding-replicas list replicas, each with a leader epoch. They have the
// format of an offset checkpoint, and exist only while there are such replicas. Every log directory has the whole list,
// because logs move between them.

// ReplicaList reads the list with a file name. It uses what it can read of a corrupt file.
func (m *Manager) ReplicaList(name string) map[topic.Partition]int64 {
	all := map[topic.Partition]int64{}
	for _, d := range m.dirs.online() {
		list, err := checkpoint.ReadOffsets(m.cfg.FS, d.file(name))
		if err != nil {
			m.logger.Error("cannot read a list of replicas", "file", d.file(name), "err", err)
		}
		maps.Copy(all, list)
	}
	return all
}

// StoreReplicaList replaces the list with a file name. Calls for the same name must not overlap.
func (m *Manager) StoreReplicaList(name string, list map[topic.Partition]int64) error {
	var errs []error
	for _, d := range m.dirs.online() {
		path := d.file(name)
		if len(list) > 0 {
			errs = append(errs, checkpoint.WriteOffsets(m.cfg.FS, path, list))
		} else if err := m.cfg.FS.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
