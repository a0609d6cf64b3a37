package dircheck

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// AdoptRestored rejects a restored directory that is incomplete or does not fit the tier. A restore writes one directory for each
// node, which may be any of log.dirs, so the first startup moves its metadata log to metadata.log.dir.
func (k *Checker) AdoptRestored(c *config.Broker) error {
	var location string
	if c.Tier() != nil {
		location = c.Tier().Location()
	}
	target := c.MetadataLogDir()
	if err := checkpoint.CheckRestored(k.FS, target, location); err != nil {
		return err
	}
	var unused []string
	for _, dir := range c.LogDirs() {
		note, _ := checkpoint.ReadRestoreNote(k.FS, dir) // one failed disk must not stop the node
		if note == nil || filepath.Clean(dir) == filepath.Clean(target) {
			continue
		}
		if err := checkpoint.CheckRestored(k.FS, dir, location); err != nil {
			return err
		}
		if metalog.IsRestored(k.FS, dir) && !hasAny(k.FS, dir, checkpoint.AppliedMetadata) {
			unused = append(unused, dir)
		}
	}
	if len(unused) != 1 || !k.awaitsMetadata(target) {
		return nil
	}
	if err := k.moveRestored(unused[0], target); err != nil {
		return fmt.Errorf("cannot move the restored metadata log from %s to %s: %w", unused[0], target, err)
	}
	k.Logger.Info("moved the restored metadata log to metadata.log.dir", "from", unused[0], "to", target)
	return nil
}

// awaitsMetadata reports whether a directory is new, or has only the files of an interrupted moveRestored.
func (k *Checker) awaitsMetadata(dir string) bool {
	return !isLogDir(k.FS, dir) && (!metalog.HasMetadata(k.FS, dir) || metalog.IsRestored(k.FS, dir))
}

// moveRestored moves a restore's note and metadata log, which may cross file systems. The source keeps its note until the copy is
// durable, so the next startup repeats an interrupted move.
func (k *Checker) moveRestored(from, to string) error {
	lock, err := k.lockDir(from)
	if err != nil {
		return err
	}
	defer lock.Close()
	log, _ := metalog.Dir(k.FS, from)
	entries, err := k.FS.ReadDir(log)
	if err != nil {
		return err
	}
	names := []string{checkpoint.Restore}
	for _, e := range entries {
		names = append(names, filepath.Join(filepath.Base(log), e.Name()))
	}
	if err := vfs.MkdirAll(k.FS, filepath.Join(to, filepath.Base(log)), filemode.Dir); err != nil {
		return err
	}
	targetLock, err := k.lockDir(to) // holding both locks proves that the paths are different directories
	if err != nil {
		return fmt.Errorf("%w; if both paths lead to one directory, spell them alike", err)
	}
	defer targetLock.Close()
	for _, name := range names {
		data, err := vfs.ReadFile(k.FS, filepath.Join(from, name), metalog.CheckpointSizeMax)
		if err == nil {
			err = metalog.WritePrivate(k.FS, filepath.Join(to, name), data)
		}
		if err != nil {
			return err
		}
	}
	for _, path := range []string{filepath.Join(from, checkpoint.Restore), log} {
		err := vfs.RemoveAll(k.FS, path)
		if err == nil {
			err = k.FS.SyncDir(from)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lockDir takes the file lock of a log directory. It does not wait.
func (k *Checker) lockDir(dir string) (io.Closer, error) {
	lock, err := k.FS.Lock(filepath.Join(dir, checkpoint.LockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("%s is in use by another broker, a restore or a repair: %w", dir, err)
	}
	return lock, err
}
