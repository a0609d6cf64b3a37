package logdir

import (
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/smalldisk"
	"github.com/gregor-kafka/gregor/vfs"
)

// A crowdedDisk has more written partitions than its reserve file has room for indexes and producer snapshots.
type crowdedDisk struct {
	t    *testing.T
	mem  *vfs.Mem
	disk smalldisk.Disk
}

const (
	crowdedPartitions = 120
	crowdedReserve    = 4 << 20
	crowdedBatch      = 400 // records; more than index.interval.bytes
)

func newCrowdedDisk(t *testing.T) (*crowdedDisk, *Manager) {
	x := &crowdedDisk{t: t, mem: vfs.NewMem(), disk: smalldisk.Disk{Size: 20 * crowdedReserve}}
	m := x.load()
	m.space().check()
	for p := range int32(crowdedPartitions) {
		l := mustCreate(t, m, topic.Partition{Topic: "orders", Partition: p})
		mustAppend(t, l, crowdedBatch)
		mustAppend(t, l, crowdedBatch)
	}
	return x, m
}

func (x *crowdedDisk) load() *Manager {
	ledger := diskspace.New(x.disk.Limit(x.mem), []string{"/a"}, crowdedReserve)
	c := testConfig(ledger.FS(), "/a")
	c.Space, c.DiskReserve = ledger, crowdedReserve
	return mustLoad(x.t, c)
}

// restart loads the logs, which must be complete and leave room bytes, either free or in the reserve file.
func (x *crowdedDisk) restart(room int64) *Manager {
	x.t.Helper()
	m := x.load()
	var records int64
	for _, l := range m.Logs() {
		records += l.DataEnd()
	}
	if want := int64(crowdedPartitions * 2 * crowdedBatch); records != want {
		x.t.Errorf("got %d records, want %d", records, want)
	}
	level, err := m.dirs[0].space.Measure()
	if err != nil || level.Free+level.Held < room {
		x.t.Errorf("got %+v (%v), want room for %d bytes", level, err, room)
	}
	return m
}

func TestRestartsOnFullDiskKeepReserveFile(t *testing.T) {
	x, m := newCrowdedDisk(t)
	for range 2 {
		x.disk.Fill(x.mem)
		err := m.Close(t.Context())
		if !vfs.IsFull(err) {
			t.Fatalf("got %v, want a shutdown that lacks space", err)
		}
		for p := range crowdedPartitions {
			info, err := x.mem.Stat(fmt.Sprintf("/a/orders-%d/%020d.snapshot", p, 2*crowdedBatch))
			if err == nil && info.Size() == 0 {
				t.Fatalf("partition %d has an empty producer snapshot", p)
			}
		}
		m = x.restart(crowdedReserve / 4 * 3 / 4)
	}
}

func TestStartupMakesRoomForEachPartition(t *testing.T) {
	x, m := newCrowdedDisk(t)
	mustClose(t, m)
	err := x.mem.Remove("/a/" + checkpoint.Reserve)
	if err != nil {
		t.Fatal(err)
	}
	x.disk.Fill(x.mem)
	x.restart(crowdedPartitions * 1800)
}
