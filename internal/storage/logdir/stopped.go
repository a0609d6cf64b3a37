package logdir

import (
	"errors"
	"io/fs"
	"maps"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The file gregor-stopped-replicas lists the replicas that a rollback of the metadata has stopped, each with the
// leader epoch of its last record. Later elections raise the epochs in the metadata, so a restart could not find them
// again. The file has the format of an offset checkpoint, and exists only while there are such replicas. Every log
// directory has the whole list, because logs move between them.

// StoppedReplicas reads the list. It uses what it can read of a corrupt file.
func (m *Manager) StoppedReplicas() map[topic.Partition]int64 {
	all := map[topic.Partition]int64{}
	for _, d := range m.dirs.online() {
		list, err := checkpoint.ReadOffsets(m.cfg.FS, d.file(checkpoint.StoppedReplicas))
		if err != nil {
			m.logger.Error("cannot read the list of replicas that a rollback of the metadata has stopped", "file", d.file(checkpoint.StoppedReplicas), "err", err)
		}
		maps.Copy(all, list)
	}
	return all
}

// StoreStoppedReplicas replaces the list. Calls must not overlap.
func (m *Manager) StoreStoppedReplicas(list map[topic.Partition]int64) error {
	var errs []error
	for _, d := range m.dirs.online() {
		path := d.file(checkpoint.StoppedReplicas)
		if len(list) > 0 {
			errs = append(errs, checkpoint.WriteOffsets(m.cfg.FS, path, list))
		} else if err := m.cfg.FS.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
