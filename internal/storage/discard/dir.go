package discard

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

const nameLengthMax = 255

// Create creates a directory with a note in a log directory, and returns its path. The caller then copies or renames
// files into it. topicID may be zero.
func Create(fsys vfs.FS, logDir string, topicID uuid.UUID, n Note) (string, error) {
	dir, err := unusedPath(fsys, logDir, &n)
	if err != nil {
		return "", err
	}
	if err := fsys.Mkdir(dir, filemode.Dir); err != nil {
		return "", err
	}
	err = n.Write(fsys, dir)
	if err == nil && !topicID.IsZero() {
		err = checkpoint.WritePartitionMetadata(fsys, filepath.Join(dir, checkpoint.PartitionMetadataFile), topicID)
	}
	if err == nil {
		err = fsys.SyncDir(logDir)
	}
	if err != nil {
		return "", errors.Join(err, vfs.RemoveAll(fsys, dir))
	}
	return dir, nil
}

// Rename durably sets the directory of a closed log aside, and returns its new path. On a full disk it omits the note,
// so that the node can still start. The name then shows the reason.
func Rename(fsys vfs.FS, dir string, n Note) (string, error) {
	n.Renamed = true
	path, err := unusedPath(fsys, filepath.Dir(dir), &n)
	if err != nil {
		return "", err
	}
	if err := n.Write(fsys, dir); err != nil && !vfs.IsFull(err) {
		return "", err
	}
	if err := fsys.Rename(dir, path); err != nil {
		return "", err
	}
	return path, fsys.SyncDir(filepath.Dir(dir))
}

// unusedPath returns a -stray name that does not exist yet. It is derived from the note, so that it needs no randomness.
func unusedPath(fsys vfs.FS, logDir string, n *Note) (string, error) {
	for attempt := 0; ; attempt++ {
		id := sha256.Sum256(fmt.Append(nil, logDir, *n, attempt))
		rest := fmt.Sprintf("-%d.%s%s", n.Partition, strayID(fmt.Sprintf("%x", id)[:uniqueDigits], n.Reason), checkpoint.StrayDirSuffix)
		path := filepath.Join(logDir, n.Topic[:min(len(n.Topic), nameLengthMax-len(rest))]+rest)
		switch _, err := fsys.Stat(path); {
		case errors.Is(err, fs.ErrNotExist):
			return path, nil
		case err != nil:
			return "", err
		}
	}
}

// Copy durably writes a new file into a directory from Create. After an error, the file does not exist.
func Copy(fsys vfs.FS, dir, name string, from io.Reader) error {
	path := filepath.Join(dir, name)
	temporary := path + ".tmp"
	f, err := fsys.OpenFile(temporary, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(io.NewOffsetWriter(f, 0), from, make([]byte, 256<<10))
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fsys.Rename(temporary, path)
	}
	if err != nil {
		return errors.Join(err, fsys.Remove(temporary))
	}
	return fsys.SyncDir(dir)
}
