package restore

import (
	"errors"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/vfs"
)

// withoutGroups saves writing the 50 partitions of __consumer_offsets.
func withoutGroups(m *archive.Manifest) { m.Groups = nil }

// interrupted returns the options of a restore that has failed after creating the logs of the topic orders.
func interrupted(t *testing.T, nodes ...int32) Options {
	store, o := archiveFixture(t, withoutGroups)
	o.Brokers = nodes
	key := store.Keys("data/")[0]
	intact, _ := store.Bytes(key)
	store.Remove(key)
	_, err := Run(t.Context(), o)
	wantError(t, err, key)
	store.Set(key, intact)
	return o
}

func TestRepeatedRestoreKeepsForeignFiles(t *testing.T) {
	f := func(name, named string, nodes ...int32) {
		t.Helper()
		o := interrupted(t, nodes...)
		path := filepath.Join(o.Dir, name)
		must(t, errors.Join(vfs.MkdirAll(o.FS, filepath.Dir(path), 0o755), vfs.WriteFileAtomic(o.FS, path, []byte("only copy"))))
		if strings.HasSuffix(name, checkpoint.PartitionMetadataFile) { // it was moved over a file of the restore
			must(t, o.FS.SetModTime(path, time.Now().Add(-time.Hour)))
		}
		_, err := Run(t.Context(), o)
		wantError(t, err, filepath.Join(o.Dir, named)+";")
		must(t, errors.Join(o.FS.Remove(path), vfs.RemoveAll(o.FS, filepath.Join(o.Dir, named))))
		_, err = Run(t.Context(), o)
		must(t, err)
	}
	f("rescued-2026/customers.csv", "rescued-2026", 1)
	f("orders-1/00000000000000000000.log", "orders-1", 1)
	f("orders-0/00000000000000000900.log", "orders-0/00000000000000000900.log", 1)
	f("orders-0/partition.metadata", "orders-0/partition.metadata", 1)
	f("2/rescued-2026/customers.csv", "2/rescued-2026", 1, 2)
	f("3/meta.properties", "3", 1, 2)
}

func TestRestoreIsRepeatedAfterFailedWrite(t *testing.T) {
	for _, nodes := range [][]int32{{1}, {1, 2}} {
		for step := int64(1); ; step += 1 + step/32 {
			_, o := archiveFixture(t, withoutGroups)
			o.Brokers = nodes
			disk := o.FS.(*vfs.Mem)
			var changes atomic.Int64
			disk.SetHook(func(op vfs.Op) error {
				if op.Kind.Changes() && filepath.Base(op.Name) != checkpoint.LockFile && changes.Add(1) >= step {
					return syscall.EIO
				}
				return nil
			})
			Run(t.Context(), o) // the next run shows what this one has left
			disk.SetHook(nil)
			if changes.Load() < step {
				break
			}
			first := o.Dir
			if len(nodes) > 1 {
				first = filepath.Join(o.Dir, "1")
			}
			note, _ := checkpoint.ReadRestoreNote(disk, first)
			_, err := Run(t.Context(), o)
			if note != nil && note.Complete {
				wantError(t, err, "never overwrites")
			} else if err != nil {
				t.Fatalf("%d nodes, after a failure at step %d: %v", len(nodes), step, err)
			}
		}
	}
}

func TestRunningRestoreIsNotDisturbed(t *testing.T) {
	for dir, nodes := range map[string][]int32{"/data": {1}, "/data/2": {1, 2}} {
		store, o := archiveFixture(t, withoutGroups)
		o.Brokers = nodes
		reading, resume, result := make(chan struct{}), make(chan struct{}), make(chan error, 1)
		var once sync.Once
		store.SetHook(func(r storetest.Request) (_ storetest.Fault) {
			if r.Op == storetest.Get && strings.HasPrefix(r.Key, "data/") {
				once.Do(func() { close(reading); <-resume })
			}
			return
		})
		go func() {
			_, err := Run(t.Context(), o)
			result <- err
		}()
		select {
		case <-reading:
		case err := <-result:
			t.Fatalf("the restore has read no object: %v", err)
		}
		_, errSecond := Run(t.Context(), o)
		_, errLock := o.FS.Lock(filepath.Join(dir, checkpoint.LockFile))
		if !errors.Is(errSecond, vfs.ErrLocked) || !errors.Is(errLock, vfs.ErrLocked) {
			t.Errorf("a second restore got %v, and a lock on %s got %v", errSecond, dir, errLock)
		}
		close(resume)
		must(t, errors.Join(<-result, checkpoint.CheckRestored(o.FS, dir, "")))
		for _, path := range []string{filepath.Join(dir, checkpoint.LockFile), filepath.Join(o.Dir, journalName)} {
			if _, err := o.FS.Stat(path); err == nil {
				t.Errorf("the restore has left %s", path)
			}
		}
	}
}

func TestLockedLeftoversAreKept(t *testing.T) {
	for dir, nodes := range map[string][]int32{"/data": {1}, "/data/2": {1, 2}} {
		o := interrupted(t, nodes...)
		lock, err := o.FS.Lock(filepath.Join(dir, checkpoint.LockFile))
		must(t, err)
		_, err = Run(t.Context(), o)
		wantError(t, err, dir+" is in use")
		_, err = o.FS.Stat(filepath.Join(dir, checkpoint.MetaPropertyFile))
		must(t, errors.Join(err, lock.Close()))
		_, err = Run(t.Context(), o)
		must(t, err)
	}
}
