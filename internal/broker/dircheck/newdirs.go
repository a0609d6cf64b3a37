package dircheck

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// RejectNested rejects a new log directory that would lie in a log directory of another node, or contain one. The
// node would start empty, and the existing data would seem to be lost. It runs before any directory is created.
func (k *Checker) RejectNested(c *config.Broker) error {
	own := append(slices.Clone(c.LogDirs()), c.MetadataLogDir())
	for i, dir := range own {
		own[i] = filepath.Clean(dir)
	}
	foreign := func(dir string) bool { return !slices.Contains(own, dir) && isLogDir(k.FS, dir) && wasUsed(k.FS, dir) }
	for _, dir := range own {
		if isLogDir(k.FS, dir) {
			continue
		}
		if parent := existingParent(k.FS, dir); foreign(parent) {
			return fmt.Errorf("cannot create log directory %s inside %s, which is the log directory of another node; "+
				"choose another directory with --data or log.dirs, or see \"Grow one node into three\" in docs/cluster.md to keep that node's data", dir, parent)
		}
		entries, _ := k.FS.ReadDir(dir) // package logdir reports an unreadable directory
		for _, e := range entries {
			if child := filepath.Join(dir, e.Name()); e.IsDir() && foreign(child) {
				return fmt.Errorf("cannot use %s as a new log directory, because it contains %s, the log directory of another node; "+
					"if gregor serve --cluster created it, pass --cluster again, and otherwise choose another directory with --data or log.dirs", dir, child)
			}
		}
	}
	return nil
}

func isLogDir(fsys vfs.FS, dir string) bool { return hasAny(fsys, dir, checkpoint.MetaPropertyFile) }

// wasUsed tells a log directory from a directory that only holds a copy of meta.properties.
func wasUsed(fsys vfs.FS, dir string) bool {
	return hasAny(fsys, dir, topic.ClusterMetadata+"-0", checkpoint.LockFile, checkpoint.LogStartOffsets)
}

func hasAny(fsys vfs.FS, dir string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, err := fsys.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// existingParent returns the nearest ancestor of dir that exists.
func existingParent(fsys vfs.FS, dir string) string {
	for {
		parent := filepath.Dir(dir)
		if _, err := fsys.Stat(parent); err == nil || parent == dir {
			return parent
		}
		dir = parent
	}
}
