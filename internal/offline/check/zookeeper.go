package check

import (
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
)

// reportZooKeeper reports a log directory that still depends on ZooKeeper. That is not corruption, so it is a note.
func (d *dirCheck) reportZooKeeper() {
	switch s := d.info; {
	case !d.logDir:
	case s.topics.image != nil && s.topics.image.MigratesFromZooKeeper():
		d.note(d.path, -1, -1, "the metadata log has an unfinished migration from ZooKeeper, "+
			"and gregor's controllers do not take it over; finalize the migration with Apache Kafka 3.9 first")
	case s.topics.ids == nil && s.zooKeeper:
		d.note(filepath.Join(d.path, checkpoint.MetaPropertyFile), -1, -1,
			"written by a broker in ZooKeeper mode, and no metadata log lists its topics, "+
				"so gregor does not serve this directory; migrate the cluster to KRaft with Apache Kafka 3.9 first")
	}
}
