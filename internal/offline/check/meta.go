package check

import (
	"encoding/base64"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/properties"
	"github.com/gregor-kafka/gregor/vfs"
)

// readMeta reads and checks meta.properties. Every writer ends the file with a newline.
func (s *logDir) readMeta(c *checkRun, path string, found *collector) error {
	s.hasMeta = true
	data, err := vfs.ReadFile(c.o.FS, path, 1<<16)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	m, err := checkpoint.ReadMetaProperties(c.o.FS, path)
	switch {
	case errors.Is(err, checkpoint.ErrCorrupt):
		found.damage(path, -1, -1, "%s", reason(err))
		return nil
	case err != nil:
		return err
	case len(data) == 0 || data[len(data)-1] != '\n':
		found.damage(path, int64(len(data)), -1, "truncated: the last line does not end with a newline")
	case m.NodeID == checkpoint.NoNode:
		found.damage(path, -1, -1, "neither broker.id nor node.id is present, although every broker writes one; "+
			"the file is truncated or corrupt")
	case m.ClusterID != "" && !kafkaID(m.ClusterID):
		found.note(path, -1, -1,
			"cluster.id %s is not in the format that Kafka generates; it is corrupt unless it was chosen manually",
			m.ClusterID)
	}
	for property, err := range properties.Parse(data) {
		if err == nil && !slices.Contains(metaKeys, property.Key) {
			found.note(path, -1, -1, "key %q is unknown; it may be a corrupt form of one of Kafka's keys", property.Key)
		}
	}
	s.zooKeeper = m.Version == 0 && m.NodeID != checkpoint.NoNode
	s.isDir = true
	s.meta = m
	s.kraft = !m.DirectoryID.IsZero()
	return nil
}

var metaKeys = []string{"version", "broker.id", "node.id", "cluster.id", "directory.id"}

// kafkaID reports whether text has the form of an ID that Kafka generates: 16 bytes in URL-safe base64.
func kafkaID(text string) bool {
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	return err == nil && len(b) == 16
}

// reportMeta reports a log directory without meta.properties. Kafka 0.8 writes the file only if it generated broker.id,
// but every release that writes leader epochs also writes meta.properties.
func (s *logDir) reportMeta(found *collector, partitions []*partition) {
	if s.hasMeta {
		return
	}
	path := filepath.Join(s.dir, checkpoint.MetaPropertyFile)
	modern := slices.ContainsFunc(partitions, func(p *partition) bool { return p.exists(checkpoint.LeaderEpochs) })
	if modern && (s.clean || s.topics.ids != nil) {
		found.damage(path, -1, -1,
			"missing, so the directory's cluster and broker are unknown; restore the file from a backup")
	} else {
		found.note(path, -1, -1,
			"missing; this is normal for a partial copy of a directory, and for Kafka 0.8 with a configured broker.id")
	}
}

func (p *partition) exists(name string) bool {
	_, err := p.fs.Stat(filepath.Join(p.dir, name))
	return err == nil
}
