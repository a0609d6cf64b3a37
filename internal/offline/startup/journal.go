package startup

import (
	"cmp"
	"errors"
	"path/filepath"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/overlay"
	"github.com/gregor-kafka/gregor/vfs"
)

// A View shows log directories as a startup finds them once it has replayed their journals. After a power loss, only the
// journal may have the last records of a log.
type View struct {
	// FS is the original file system unless a replay has changed something, because an overlay does not follow the files
	// of a running broker. It lacks the directories that the replay would set aside.
	FS vfs.FS

	// Replays has the results that are not zero, by log directory.
	Replays map[string]journal.Result

	overlay *overlay.FS
}

// NewView replays the journals that concern the given log directories, partition directories or files of a partition. It
// changes no file. The caller must close the result.
func NewView(base vfs.FS, paths []string) (*View, error) {
	v := &View{FS: base, Replays: map[string]journal.Result{}, overlay: NewOverlay(base)}
	seen := map[string]bool{}
	for _, path := range paths {
		dir, found := journalDir(base, filepath.Clean(path))
		if !found || seen[dir] {
			continue
		}
		seen[dir] = true
		if err := v.replay(base, dir); err != nil {
			return nil, errors.Join(err, v.Close())
		}
	}
	return v, nil
}

// journalDir returns the nearest of path, its parent and its grandparent that has a journal.
func journalDir(fsys vfs.FS, path string) (dir string, found bool) {
	for _, dir := range []string{path, filepath.Dir(path), filepath.Dir(filepath.Dir(path))} {
		if _, err := fsys.Stat(filepath.Join(dir, checkpoint.Journal)); err == nil {
			return dir, true
		}
	}
	return "", false
}

func (v *View) replay(base vfs.FS, dir string) error {
	// A trial comes first, because the overlay must not get the changes of a replay that a running broker has disturbed.
	before, err := journal.ReadVersion(base, dir)
	if err != nil {
		return err
	}
	trial := NewOverlay(base)
	result, err := journal.Replay(trial, dir, time.Now())
	after, versionErr := journal.ReadVersion(base, dir)
	if err := cmp.Or(versionErr, trial.Close()); err != nil {
		return err
	}
	// The segments of a running broker have all its records.
	if brokerRuns := after != before; brokerRuns {
		return nil
	}
	if err != nil || result.IsZero() {
		return err
	}
	if result, err = journal.Replay(v.overlay, dir, time.Now()); err != nil {
		return err
	}
	v.FS, v.Replays[dir] = v.overlay, result
	for _, path := range result.Paths() {
		if err := v.overlay.Hide(path); err != nil {
			return err
		}
	}
	return nil
}

// Close frees the changes.
func (v *View) Close() error { return v.overlay.Close() }
