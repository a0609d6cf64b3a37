package logdir

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// withCopy returns a manager that has copied the log of newMoveImage to /b, but has not promoted the copy.
func withCopy(t *testing.T) (*Manager, *vfs.Mem) {
	fsys := newMoveImage(t)
	m := openMoves(t, fsys)
	must(t, m.Move(orders0, "/b"))
	_, _, err := m.mover.catchUp(t.Context(), m.Log(orders0), m.Future(orders0))
	must(t, err)
	must(t, m.Future(orders0).Flush())
	return m, fsys
}

func segmentFile(l *commitlog.Log, i int) string {
	return filepath.Join(l.Dir(), segment.Name(l.Segments()[i].BaseOffset, segment.LogFile, ""))
}

func corruptFirstBatch(t *testing.T, fsys vfs.FS, path string) {
	f, err := fsys.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("XXXX"), 64)
	must(t, err)
	must(t, f.Close())
}

// wantKept checks that exactly one directory is set aside and reported, and that it has size bytes of intact batches.
func wantKept(t *testing.T, m *Manager, size int64) {
	t.Helper()
	m.deletions.removeDue(time.Now().Add(time.Hour))
	list := m.SetAsideEntries()
	if len(list) != 1 || !list[0].Unserved() {
		t.Fatalf("set aside: %+v, want one unserved directory", list)
	}
	for b, err := range list[0].Batches() {
		must(t, err)
		size -= int64(b.Size())
	}
	if size != 0 {
		t.Errorf("%d bytes are not kept", size)
	}
}

func TestFaultyCopyDoesNotReplaceLog(t *testing.T) {
	remove := func(t *testing.T, fsys vfs.FS, path string) { must(t, fsys.Remove(path)) }
	f := func(name string, i int, fault func(*testing.T, vfs.FS, string), wantAside int) {
		for _, when := range []string{"running", "stopped"} {
			t.Run(name+"/"+when, func(t *testing.T) {
				m, fsys := withCopy(t)
				want, path := viewOf(t, m.Log(orders0)), segmentFile(m.Future(orders0), i)
				if when == "stopped" {
					mustClose(t, m)
				}
				fault(t, fsys, path)
				if when == "stopped" {
					m = openMoves(t, fsys)
				}
				finishMove(t, m, orders0)
				mustClose(t, m)
				m = openMoves(t, fsys)
				wantView(t, "moved", m.Log(orders0), want)
				if dirOf(m, orders0) != "/b" || len(m.SetAsideEntries()) != wantAside {
					t.Errorf("the log is in %s, and %d copies are set aside", dirOf(m, orders0), len(m.SetAsideEntries()))
				}
			})
		}
	}
	f("intact", 0, func(*testing.T, vfs.FS, string) {}, 0)
	f("first segment lost", 0, remove, 1)
	f("later segment lost", 2, remove, 1)
	f("corrupt batch", 1, corruptFirstBatch, 1)
}

func TestMoveEndsAfterSecondFaultyCopy(t *testing.T) {
	m, fsys := withCopy(t)
	for range 2 {
		_, _, err := m.mover.catchUp(t.Context(), m.Log(orders0), m.Future(orders0))
		must(t, err)
		corruptFirstBatch(t, fsys, segmentFile(m.Future(orders0), 1))
		m.mover.round(t.Context(), orders0)
	}
	if m.Future(orders0) != nil || dirOf(m, orders0) != "/a" {
		t.Error("the move is not canceled")
	}
}

// The log is truncated and grows again while the target disk is absent.
func TestOutdatedCopyIsSetAside(t *testing.T) {
	for name, step := range map[string]func(*Manager) error{
		"resumed":   func(*Manager) error { return nil },
		"canceled":  func(m *Manager) error { return m.Move(orders0, "/a") },
		"truncated": func(m *Manager) error { return m.TruncateTo(orders0, 10) },
		"restarted": func(m *Manager) error { return m.TruncateFullyAndStartAt(orders0, 1000) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, added := range []int{1, 500} {
				m, fsys := withCopy(t)
				size := m.Future(orders0).Size()
				mustClose(t, m)
				m = mustLoad(t, testConfig(fsys, "/a"))
				must(t, m.TruncateTo(orders0, 20))
				mustAppend(t, m.Log(orders0), added)
				mustClose(t, m)
				m = mustLoad(t, testConfig(fsys, "/a", "/b"))
				must(t, step(m))
				want := readersView(t, m.Log(orders0), commitlog.ReadLogEnd)
				finishMove(t, m, orders0)
				if !slices.Equal(readersView(t, m.Log(orders0), commitlog.ReadLogEnd), want) {
					t.Error("the move has changed the records")
				}
				wantKept(t, m, size)
			}
		})
	}
}

func TestLastCopyOfMoveIsSetAside(t *testing.T) {
	f := func(name string, fault func(t *testing.T, fsys vfs.FS, live, future *commitlog.Log) error) {
		t.Run(name, func(t *testing.T) {
			m, fsys := withCopy(t)
			live, future := m.Log(orders0), m.Future(orders0)
			size := future.Size()
			mustClose(t, m)
			must(t, fault(t, fsys, live, future))
			m = openMoves(t, fsys)
			finishMove(t, m, orders0)
			wantKept(t, m, size)
		})
	}
	f("source lost", func(_ *testing.T, fsys vfs.FS, _, _ *commitlog.Log) error { return vfs.RemoveAll(fsys, "/a") })
	f("source corrupt", func(t *testing.T, fsys vfs.FS, live, _ *commitlog.Log) error {
		corruptFirstBatch(t, fsys, segmentFile(live, 1))
		return nil
	})
	f("other topic", func(_ *testing.T, fsys vfs.FS, _, future *commitlog.Log) error {
		return checkpoint.WritePartitionMetadata(fsys, filepath.Join(future.Dir(), checkpoint.PartitionMetadataFile), uuid.UUID{0: 9})
	})
}

func TestSourceOfMoveIsKeptIfTargetIsLost(t *testing.T) {
	m, fsys := withCopy(t)
	size := m.Log(orders0).Size()
	finishMove(t, m, orders0)
	load := func(id uuid.UUID, dirs ...string) *Manager {
		m := mustOpen(t, testConfig(fsys.CrashClone(nil), dirs...))
		must(t, m.Load(t.Context(), LoadOptions{Belongs: func(topic.Partition) bool { return true }, TopicID: func(string) uuid.UUID { return id }}))
		return m
	}
	wantKept(t, load(ordersID, "/a"), size)
	if len(load(ordersID, "/a", "/b").SetAsideEntries())+len(load(uuid.UUID{0: 9}, "/a").SetAsideEntries()) > 0 {
		t.Error("the source is kept although the target exists or the topic was deleted")
	}
}

func TestStartupSetsAsideOnFullDisk(t *testing.T) {
	f := func(name string, action Decision, want discard.Reason, failing ...vfs.OpKind) {
		t.Run(name, func(t *testing.T) {
			m, fsys := withLogs(t, 1)
			size := m.Log(orders0).Size()
			mustClose(t, m)
			stale := discard.Note{Topic: orders0.Topic, Reason: discard.TopicDeleted}
			if name == "put back" {
				must(t, stale.Write(fsys, "/a/orders-0"))
			}
			fsys.SetHook(func(op vfs.Op) error {
				if slices.Contains(failing, op.Kind) {
					return syscall.ENOSPC
				}
				return nil
			})
			m = mustOpen(t, testConfig(fsys, "/a"))
			must(t, m.Load(t.Context(), LoadOptions{Decide: func(FoundPartition) Decision { return action }}))
			wantKept(t, m, size)
			fsys.SetHook(nil)
			mustClose(t, m)
			list, err := ReadSetAside(fsys, "/a")
			if err != nil || len(list) != 1 || list[0].Reason != want {
				t.Errorf("got %+v, %v, want the reason %s", list, err, want)
			}
		})
	}
	reassigned := Decision{Action: RenameToStray, Kind: discard.Reassigned}
	f("renamed", reassigned, discard.Reassigned, vfs.OpWrite)
	f("put back", reassigned, discard.Reassigned, vfs.OpWrite)
	f("no room for the name", reassigned, discard.Skipped, vfs.OpWrite, vfs.OpRename)
	f("skipped", Decision{Action: Skip}, discard.Skipped, vfs.OpWrite)
}

func TestCopyFollowsRetentionOfLog(t *testing.T) {
	m, _ := withCopy(t)
	live, future := m.Log(orders0), m.Future(orders0)
	c := live.Config()
	c.RetentionMs, c.RetentionBytes = -1, live.Size()/2
	live.SetConfig(c) // by the copy's own configuration, all records have expired
	m.retain(time.Now())
	start := live.Offsets().LogStart
	if first := future.Segments()[0].BaseOffset; first == 0 || first > start {
		t.Errorf("the copy starts at %d, and the log at %d", first, start)
	}
	finishMove(t, m, orders0)
	if m.Log(orders0) != future || future.Offsets().LogStart != start {
		t.Error("the copy has not replaced the log with the same start offset")
	}
}

// A comparison of several rounds obeys the rate limit, and ends although the log keeps growing.
func TestLongComparison(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := testConfig(vfs.NewMem(), "/a", "/b")
		c.MoveRate = 1 << 20
		m := mustLoad(t, c)
		live := mustCreate(t, m, orders0)
		for live.Size() < 20<<20 {
			mustAppend(t, live, 1000) // small batches, because one that is cut by a read counts twice
		}
		must(t, m.Move(orders0, "/b"))
		began := time.Now()
		for i := 0; i < 10 && m.Future(orders0) != nil; i++ {
			mustAppend(t, live, 1)
			m.mover.round(t.Context(), orders0)
		}
		took := time.Since(began)
		if dirOf(m, orders0) != "/b" || took < 35*time.Second || took > 41*time.Second {
			t.Errorf("the log is in %s after %v, want /b after 35 to 41 s", dirOf(m, orders0), took)
		}
		mustClose(t, m)
	})
}

// A range that is repaired after it was compared is copied again.
func TestRepairDuringMove(t *testing.T) {
	fsys := newMoveImage(t)
	intact := openMoves(t, fsys.CrashClone(nil)).Log(orders0)
	corruptFirstBatch(t, fsys, segmentFile(intact, 1))
	m := openMoves(t, fsys)
	must(t, m.Move(orders0, "/b"))
	live, future := m.Log(orders0), m.Future(orders0)
	_, _, err := m.mover.catchUp(t.Context(), live, future)
	must(t, err)
	_, err = m.mover.verify(t.Context(), live, future, m.mover.verificationOf(future))
	must(t, err)
	must(t, m.Repair(orders0, live.Quarantine()[0].Segment, func(offset int64) ([]byte, error) { return readSet(intact, offset, nil) }))
	finishMove(t, m, orders0)
	if !slices.Equal(readersView(t, m.Log(orders0), commitlog.ReadLogEnd), readersView(t, intact, commitlog.ReadLogEnd)) {
		t.Error("the move has undone the repair")
	}
}

func TestDeletedDirectoryIsFormerReplicaOnlyBesideAnother(t *testing.T) {
	m, fsys := withCopy(t)
	finishMove(t, m, orders0)
	for elsewhere, want := range map[bool]discard.Reason{false: discard.Unmatched, true: discard.Rebuilt} {
		m := mustOpen(t, testConfig(fsys.CrashClone(nil), "/a"))
		must(t, m.Load(t.Context(), LoadOptions{
			Belongs: func(topic.Partition) bool { return true }, TopicID: func(string) uuid.UUID { return ordersID },
			InSyncElsewhere: func(topic.Partition) bool { return elsewhere },
		}))
		if list := m.SetAsideEntries(); len(list) != 1 || list[0].Reason != want {
			t.Errorf("got %+v, want the reason %s", list, want)
		}
	}
}
