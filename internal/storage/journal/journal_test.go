package journal

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// count returns the number of the matching operations from now on.
func (f *fixture) count(matches func(vfs.Op) bool) *atomic.Int32 {
	var n atomic.Int32
	f.fs.SetHook(func(op vfs.Op) error {
		if matches(op) {
			n.Add(1)
		}
		return nil
	})
	return &n
}

func TestGroupSharesOneWriteAndOneSync(t *testing.T) {
	withJournal(t, DefaultChunkSize, 4, func(f *fixture) {
		var logs []*testLog
		for i := range 500 {
			logs = append(logs, f.log(i).append("first"))
		}
		f.commit(logs...)
		for _, l := range logs {
			l.append("second")
		}
		changes := f.count(func(op vfs.Op) bool { return op.Kind.Changes() })
		f.commit(logs...)
		if got := changes.Load(); got != 2 {
			f.t.Errorf("got %d operations, want a write and a sync", got)
		}
		if r := f.wantSurvival(logs...); len(r.Restored) != len(logs) || r.Restored[0].End != 2 {
			f.t.Errorf("the replay has restored %d logs, and the first one up to %d", len(r.Restored), r.Restored[0].End)
		}
		if r := replay(f.t, f.fs.Kill()); !r.IsZero() {
			f.t.Errorf("after a kill, the replay has found %+v", r)
		}
	})
}

func TestSizeIsLimited(t *testing.T) {
	const chunkSize, chunks = 1 << 10, 8
	withJournal(t, chunkSize, chunks, func(f *fixture) {
		logs := []*testLog{f.log(0), f.log(1), f.log(2)}
		for i := range 300 {
			l := logs[i%3*(i%2)]
			f.commit(l.append(fmt.Sprint(i)))
			f.wantSurvival(logs...)
			if size := len(read(f.t, f.fs, pathIn(testDir))); size > chunkSize*chunks || l.ownSyncs > 0 {
				f.t.Fatalf("the journal has %d bytes, and has rejected %d commits", size, l.ownSyncs)
			}
		}
	})
}

// A journal that cannot take batches costs only speed, and takes them again afterwards.
func TestLogsSyncThemselvesWithoutTheJournal(t *testing.T) {
	f := func(name string, reported bool, fault func(*fixture)) {
		t.Run(name, func(t *testing.T) {
			withJournal(t, 1<<10, 4, func(f *fixture) {
				l := f.log(0)
				f.commit(l.append("before"))
				fault(f)
				for range 20 {
					f.commit(l.append("meanwhile"))
					f.wantSurvival(l)
				}
				if l.ownSyncs == 0 || (len(f.failures) > 0) != reported {
					f.t.Errorf("got %d own syncs and the failures %v", l.ownSyncs, f.failures)
				}
				f.fs.SetHook(nil)
				f.room = true
				time.Sleep(2*Tick + time.Second)
				l.ownSyncs = 0
				f.commit(l.append("after"))
				if r := f.wantSurvival(l); l.ownSyncs > 0 || len(r.Restored) == 0 {
					f.t.Error("the journal has not recovered")
				}
			})
		})
	}
	failing := func(kind vfs.OpKind, err error) func(*fixture) {
		return func(f *fixture) {
			f.fs.SetHook(func(op vfs.Op) error {
				if op.Kind == kind && op.Name == pathIn(testDir) {
					return err
				}
				return nil
			})
		}
	}
	f("no room to grow", false, func(f *fixture) { f.room = false })
	f("full disk", true, failing(vfs.OpWrite, syscall.ENOSPC))
	f("failed sync", true, failing(vfs.OpSync, syscall.EIO))
}

func TestFileIsCreatedOnceTheDiskHasRoom(t *testing.T) {
	withJournal(t, 1<<10, 4, func(f *fixture) {
		f.Abandon()
		must(f.t, f.fs.Remove(pathIn(testDir)))
		f.fs.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite {
				return syscall.ENOSPC
			}
			return nil
		})
		defer New(f.o).Abandon()
		time.Sleep(time.Minute)
		f.fs.SetHook(nil)
		time.Sleep(Tick + time.Second)
		if len(read(f.t, f.fs.CrashClone(nil), pathIn(testDir))) != headerSize {
			f.t.Error("an idle journal has no file")
		}
	})
}

func TestJournalThatIsEmptiedOnAFullDiskIsNotLost(t *testing.T) {
	withJournal(t, 1<<10, 4, func(f *fixture) {
		l := f.log(0).append("a")
		f.commit(l)
		f.fs.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite {
				return syscall.ENOSPC
			}
			return nil
		})
		must(f.t, f.Close())
		if r := f.wantSurvival(l); !r.IsZero() || !Exists(f.fs.CrashClone(nil), testDir) {
			f.t.Errorf("the journal has entries, or seems to be lost: %+v", r)
		}
	})
}

func TestVoid(t *testing.T) {
	withJournal(t, 1<<10, 4, func(f *fixture) {
		voided, other := f.log(0).append("gone"), f.log(1).append("kept")
		f.commit(voided, other)
		must(f.t, f.Void(voided.member))
		f.wantSurvival(voided, other) // the void has synced the records
		write(f.t, f.fs, segmentPath(0), nil)
		voided.bytes = nil
		f.wantSurvival(voided, other)
		changes := f.count(func(op vfs.Op) bool { return op.Kind.Changes() })
		must(f.t, f.Void(voided.member))
		if changes.Load() > 0 {
			f.t.Error("a log without entries has caused a write")
		}
	})
}

// The kernel drops the pages whose write has failed, so the journal may have the only copy.
func TestEntriesOutlastAFailedSyncOfTheirSegment(t *testing.T) {
	withJournal(t, 1<<10, 4, func(f *fixture) {
		failed, other := f.log(0).append("only copy"), f.log(1)
		f.commit(failed)
		failed.syncErr = syscall.EIO
		for range 100 {
			f.commit(other.append("more"))
			time.Sleep(time.Second)
		}
		for _, err := range []error{f.Void(failed.member), f.Close(), errors.Join(f.failures...)} {
			if !errors.Is(err, syscall.EIO) {
				f.t.Errorf("got %v, want the error of the sync", err)
			}
		}
		f.wantSurvival(failed, other)
	})
}

func TestCloseEmptiesTheJournal(t *testing.T) {
	withJournal(t, 1<<10, 4, func(f *fixture) {
		l := f.log(0).append("a")
		f.commit(l)
		must(f.t, f.Close())
		f.commit(l.append("b"))
		disk := f.fs.CrashClone(nil)
		if len(read(f.t, disk, pathIn(testDir))) != headerSize || !bytes.Equal(read(f.t, disk, segmentPath(0)), l.bytes) {
			f.t.Error("the segment is not complete without the journal")
		}
	})
}

// A user may have deleted the record, so it must not linger, whatever the load is afterwards.
func TestOldEntriesAreErasedWithinAMinute(t *testing.T) {
	f := func(name string, before int, pause time.Duration) {
		t.Run(name, func(t *testing.T) {
			withJournal(t, 4<<10, 64, func(f *fixture) {
				secret, other := f.log(0), f.log(1)
				for range before {
					f.commit(other.append("other"))
				}
				f.commit(secret.append("secret"))
				for range time.Minute / pause {
					time.Sleep(pause)
					f.commit(other.append("other"))
				}
				if bytes.Contains(read(f.t, f.fs.CrashClone(nil), pathIn(testDir)), []byte("secret")) {
					f.t.Error("an old record is still in the journal")
				}
				f.wantSurvival(secret, other)
			})
		})
	}
	for _, before := range []int{0, 500} {
		for _, pause := range []time.Duration{time.Minute, 9 * time.Second, time.Second, 20 * time.Millisecond} {
			f(fmt.Sprintf("after %d entries, then one every %v", before, pause), before, pause)
		}
	}
}

func TestIdleJournalDoesNothing(t *testing.T) {
	withJournal(t, 1<<10, 4, func(f *fixture) {
		l := f.log(0).append("a")
		f.commit(l)
		time.Sleep(3*Tick + time.Second)
		operations := f.count(func(vfs.Op) bool { return true })
		time.Sleep(time.Hour)
		synctest.Wait()
		if f.Journal.mu.timer != nil || f.Journal.mu.running || f.committer.buffer != nil || operations.Load() > 0 {
			f.t.Errorf("an idle journal has a timer, a goroutine or a buffer, or has run %d operations", operations.Load())
		}
		syncs := f.count(func(op vfs.Op) bool { return strings.HasPrefix(op.Kind.String(), "sync") })
		f.commit(l.append("b"))
		if syncs.Load() != 1 {
			f.t.Errorf("the first commit after a pause has needed %d syncs", syncs.Load())
		}
	})
}
