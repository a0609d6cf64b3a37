package logdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/smalldisk"
	"github.com/gregor-kafka/gregor/vfs"
)

// A startup that has to make room must find the same losses as one that does not.
func TestReclaimKeepsWhatRecoveryNeeds(t *testing.T) {
	const records = 3 * crowdedBatch // in each of three segments
	file := func(n int64, kind segment.Kind) string { return "/a/orders-0/" + segment.Name(n*records, kind, "") }
	restart := func(full bool, change func(vfs.FS) error) (result string, losses int) {
		x := &crowdedDisk{t: t, mem: vfs.NewMem(), disk: smalldisk.Disk{Size: 20 * crowdedReserve}}
		m := x.load()
		l := mustCreate(t, m, orders0)
		var err error
		for i := range 9 {
			if i == 3 || i == 6 {
				err = errors.Join(err, l.Roll())
			}
			mustAppend(t, l, crowdedBatch)
		}
		mustClose(t, m)
		mustWrite(t, x.mem, "/a/"+checkpoint.HighWatermarks+".tmp", string(make([]byte, 64<<10))) // room to record a loss
		err = errors.Join(err, x.mem.Remove("/a/"+checkpoint.CleanShutdown), change(x.mem))
		if err != nil {
			t.Fatal(err)
		}
		if full {
			x.disk.Fill(x.mem)
		}
		l = x.load().Log(orders0)
		if l == nil {
			return "offline", 0
		}
		return fmt.Sprint(state(l), l.Quarantine()), len(l.Quarantine())
	}
	f := func(name string, wantLosses int, change func(vfs.FS) error) {
		t.Helper()
		want, _ := restart(false, change)
		got, losses := restart(true, change)
		if got != want || losses != wantLosses {
			t.Errorf("%s: got %s, want %s with %d losses", name, got, want, wantLosses)
		}
	}
	f("crash during a deletion", 0, func(fsys vfs.FS) error {
		return fsys.Rename(file(0, segment.LogFile), file(0, segment.LogFile)+segment.DeletedSuffix)
	})
	f("missing segment", 1, func(fsys vfs.FS) error {
		return errors.Join(fsys.Remove(file(1, segment.LogFile)), fsys.Remove(file(1, segment.TimeIndexFile)))
	})
	f("emptied segment", 1, func(fsys vfs.FS) error {
		return errors.Join(vfs.WriteFileAtomic(fsys, file(1, segment.LogFile), nil), fsys.Remove(file(1, segment.TimeIndexFile)))
	})
}

func TestReclaimKeepsEpochsPastLogEnd(t *testing.T) {
	r := reclaimer{fs: vfs.NewMem(), caches: segment.NewCaches()}
	m := mustLoad(t, testConfig(r.fs, "/a"))
	mustAppend(t, mustCreate(t, m, orders0), 5)
	mustClose(t, m)
	const path = "/a/orders-0/" + checkpoint.LeaderEpochs
	for start, wantKept := range map[int]bool{5: false, 6: true} {
		mustWrite(t, r.fs, path, fmt.Sprintf("0\n2\n0 0\n1 %d\n", start))
		siblings, err := r.fs.ReadDir(filepath.Dir(path))
		kept := !r.isRebuildableEpochs(path, siblings)
		if err != nil || kept != wantKept {
			t.Errorf("an epoch from offset %d: got kept=%v (%v), want %v", start, kept, err, wantKept)
		}
	}
}

func TestReclaimKeepsHardLinks(t *testing.T) {
	r, dir := reclaimer{fs: vfs.OS, onHost: true}, t.TempDir()
	single, linked, backup := dir+"/0.log.deleted", dir+"/1.log.deleted", dir+"/backup"
	mustWrite(t, r.fs, single, "records")
	mustWrite(t, r.fs, linked, "records")
	err := os.Link(linked, backup)
	if err != nil {
		t.Fatal(err)
	}
	r.empty(single)
	r.empty(linked)
	if readText(t, r.fs, single) != "" || readText(t, r.fs, backup) != "records" || len(r.removed) != 1 {
		t.Errorf("got %v emptied, want only %s", r.removed, single)
	}
}

func TestNewPartitionsLeaveReserveFile(t *testing.T) {
	x := &crowdedDisk{t: t, mem: vfs.NewMem(), disk: smalldisk.Disk{Size: 20 * crowdedReserve}}
	m := x.load()
	m.space().check()
	x.disk.Fill(x.mem)
	var created []topic.Partition
	for n := range int32(300) {
		p := topic.Partition{Topic: "orders", Partition: n}
		l, err := m.Create(p, ordersID, commitlog.DefaultConfig(), uuid.Zero, true)
		if err == nil {
			created, err = append(created, p), l.Flush()
		}
		if err != nil && !vfs.IsFull(err) {
			t.Fatal(err)
		}
	}
	level, err := m.dirs[0].space.Measure()
	if err != nil || len(created) == 0 || level.Held < crowdedReserve/4*3/4 {
		t.Errorf("%d partitions left %+v (%v), want 3/4 of the reserve file", len(created), level, err)
	}
	err = m.Delete(created...)
	if err != nil {
		t.Error(err)
	}
}
