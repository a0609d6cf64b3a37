// Package metatest holds the fixtures that the tests of packages quorum and metalog share.
package metatest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// LogDir returns the directory of the metadata log within a log directory.
func LogDir(dir string) string { return filepath.Join(dir, topic.ClusterMetadata+"-0") }

// LogBytes returns the batches of the metadata log from an offset on.
func LogBytes(t testing.TB, fsys vfs.FS, dir string, from int64) (all []byte) {
	t.Helper()
	for _, name := range Names(t, fsys, dir, string(segment.LogFile)) {
		b, err := vfs.ReadFile(fsys, filepath.Join(LogDir(dir), name), 1<<24)
		if err != nil {
			t.Fatal(err)
		}
		for batch, err := range record.Batches(b) {
			if err != nil {
				t.Fatal(err)
			}
			if batch.BaseOffset() >= from {
				all = append(all, batch...)
			}
		}
	}
	return all
}

// MemDir returns an in-memory file system with a log directory.
func MemDir(t testing.TB) (*vfs.Mem, string) {
	t.Helper()
	fsys := vfs.NewMem()
	if err := errors.Join(vfs.MkdirAll(fsys, "/data", 0o755), fsys.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return fsys, "/data"
}

// TopicID returns the id of topic n.
func TopicID(n int) (id uuid.UUID) {
	id[0], id[14], id[15] = 1, byte(n>>8), byte(n)
	return id
}

// TopicRecords returns the records that create topic n with one partition.
func TopicRecords(n int) []metadata.Record {
	return []metadata.Record{
		&metadata.TopicRecord{Name: fmt.Sprintf("topic-%d", n), TopicID: TopicID(n)},
		&metadata.PartitionRecord{TopicID: TopicID(n), Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []uuid.UUID{uuid.Unassigned}},
	}
}

// StateOf returns the encoded records of an image.
func StateOf(img *metadata.Image) (list []string) {
	for r := range img.Records() {
		list = append(list, string(metadata.Append(nil, r, metadata.LevelCurrent)))
	}
	return list
}

// Names lists the files of the metadata log that have a suffix.
func Names(t testing.TB, fsys vfs.FS, dir, suffix string) (list []string) {
	t.Helper()
	entries, err := fsys.ReadDir(LogDir(dir))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			list = append(list, e.Name())
		}
	}
	return list
}

// OverwriteFile creates or replaces a file.
func OverwriteFile(t testing.TB, fsys vfs.FS, path string, b []byte) {
	t.Helper()
	if err := vfs.WriteFileAtomic(fsys, path, b); err != nil {
		t.Fatal(err)
	}
}

// CrashHook makes the file system crash at its n-th operation from now. after returns the surviving files, or nil
// before the crash.
func CrashHook(fsys *vfs.Mem, rng *rand.Rand, n int) (after func() *vfs.Mem) {
	var mu sync.Mutex
	var clone *vfs.Mem
	fsys.SetHook(func(vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		n--
		if n < 0 && clone == nil {
			clone = fsys.CrashClone(rng)
		}
		if clone != nil {
			return errors.New("the machine has crashed")
		}
		return nil
	})
	return func() *vfs.Mem {
		mu.Lock()
		defer mu.Unlock()
		return clone
	}
}

// Hang blocks the syncs of the files whose names end with suffix, until release is called.
func Hang(fsys *vfs.Mem, suffix string) (release func()) {
	released := make(chan struct{})
	fsys.SetHook(func(op vfs.Op) error {
		if (op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir) && strings.HasSuffix(op.Name, suffix) {
			<-released
		}
		return nil
	})
	return sync.OnceFunc(func() { close(released) })
}

// CheckEpochs compares leader-epoch-checkpoint with want.
func CheckEpochs(t *testing.T, fsys vfs.FS, dir string, want ...checkpoint.EpochEntry) {
	t.Helper()
	got, err := checkpoint.ReadEpochs(fsys, filepath.Join(LogDir(dir), checkpoint.LeaderEpochs))
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("leader epochs %v, %v, want %v", got, err, want)
	}
}

// MustRemove removes a file.
func MustRemove(t testing.TB, fsys vfs.FS, path string) {
	t.Helper()
	if err := fsys.Remove(path); err != nil {
		t.Fatal(err)
	}
}

// CopyIn copies the golden directory at the path golden into a file system.
func CopyIn(t testing.TB, fsys vfs.FS, dir, golden string) {
	t.Helper()
	if err := vfs.MkdirAll(fsys, LogDir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, pattern := range []string{"*.checkpoint", "__cluster_metadata-0/*"} {
		files, err := filepath.Glob(filepath.Join(golden, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range files {
			name, err := filepath.Rel(golden, path)
			if err != nil {
				t.Fatal(err)
			}
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := vfs.WriteFileAtomic(fsys, filepath.Join(dir, name), b); err != nil {
				t.Fatal(err)
			}
		}
	}
}
