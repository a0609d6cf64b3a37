package logdir

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	kafkaStarts = "/a/" + checkpoint.LogStartOffsets
	ownStarts   = "/a/" + checkpoint.LogStarts
	epochsOf0   = "/a/orders-0/" + checkpoint.LeaderEpochs
)

// withDeletedRecords runs a manager whose logs end at 60. orders-0 starts at 25, orders-1 at 0.
func withDeletedRecords(t *testing.T) (*Manager, *vfs.Mem) {
	t.Helper()
	fsys := vfs.NewMem()
	m := mustLoad(t, testConfig(fsys, "/a"))
	for _, l := range []*commitlog.Log{mustCreate(t, m, orders0), mustCreate(t, m, orders1)} {
		for range 6 {
			mustAppend(t, l, 10)
		}
		must(t, l.Flush())
	}
	must(t, m.Log(orders0).IncrementLogStart(20)) // creates the file
	must(t, m.Log(orders0).IncrementLogStart(25)) // is appended
	return m, fsys
}

// wantStarts loads a directory twice, and each time checks the log start offsets and Kafka's checkpoint file.
func wantStarts(t *testing.T, what string, fsys *vfs.Mem, start0 int64) {
	t.Helper()
	for range 2 {
		m := mustLoad(t, testConfig(fsys, "/a"))
		if a, b := m.Log(orders0).Offsets().LogStart, m.Log(orders1).Offsets().LogStart; a != start0 || b != 0 {
			t.Errorf("%s: the logs start at %d and %d, want %d and 0", what, a, b, start0)
		}
		if got, _ := checkpoint.ReadOffsets(fsys, kafkaStarts); got[orders0] != start0 || got[orders1] != 0 {
			t.Errorf("%s: the logs start at %v in Kafka's checkpoint, want %d and 0", what, got, start0)
		}
		mustClose(t, m)
	}
}

// Corruption or loss of any single file does not change a log start offset, after a clean shutdown or a crash.
func TestLogStartSurvivesOneCorruptFile(t *testing.T) {
	m, fsys := withDeletedRecords(t)
	m.checkpointAll(logStarts)
	killed := fsys.CrashClone(nil)
	mustClose(t, m)
	for _, base := range []*vfs.Mem{killed, fsys} {
		for _, path := range []string{kafkaStarts, ownStarts, epochsOf0} {
			good := readText(t, base, path)
			variants := []string{strings.Repeat("\x00", len(good))}
			for i := range good {
				variants = append(variants, good[:i])
				for _, digit := range "0149" {
					if good[i] >= '0' && good[i] <= '9' && (path != ownStarts || digit == '1') {
						variants = append(variants, good[:i]+string(digit)+good[i+1:])
					}
				}
			}
			for _, text := range variants {
				faulty := base.CrashClone(nil)
				mustWrite(t, faulty, path, text)
				wantStarts(t, fmt.Sprintf("%s is %q", path, text), faulty, 25)
			}
			faulty := base.CrashClone(nil)
			must(t, faulty.Remove(path))
			wantStarts(t, path+" is missing", faulty, 25)
		}
	}
}

// Kafka does not update gregor-log-starts, so changes that Kafka made in between take precedence.
func TestLogStartAfterKafkaHasRun(t *testing.T) {
	m, fsys := withDeletedRecords(t)
	mustClose(t, m)
	f := func(what, starts, epochs string, want int64) {
		t.Helper()
		after := fsys.CrashClone(nil)
		mustWrite(t, after, kafkaStarts, starts)
		mustWrite(t, after, epochsOf0, epochs)
		wantStarts(t, what, after, want)
	}
	f("nothing", "0\n1\norders 0 25\n", "0\n2\n0 25\n1 60\n", 25)
	f("DeleteRecords", "0\n1\norders 0 45\n", "0\n2\n0 45\n1 60\n", 45)
	f("DeleteRecords, and the checkpoint is lost", "", "0\n2\n0 45\n1 60\n", 45)
	f("truncation after an unclean election", "0\n1\norders 0 10\n", "0\n1\n3 10\n", 10)

	recreated := fsys.CrashClone(nil)
	must(t, checkpoint.WritePartitionMetadata(recreated, "/a/orders-0/"+checkpoint.PartitionMetadataFile, [16]byte{0: 2}))
	mustWrite(t, recreated, kafkaStarts, "0\n0\n")
	mustWrite(t, recreated, epochsOf0, "0\n1\n0 0\n")
	wantStarts(t, "another topic of the name", recreated, 0)
}

func TestDeletedRecordsStayDeletedAfterCrash(t *testing.T) {
	m, fsys := withDeletedRecords(t)
	c := commitlog.DefaultConfig()
	c.FlushMessages = 1
	m.SetConfig("orders", 2, c)
	must(t, m.Log(orders0).IncrementLogStart(33))
	for seed := range uint64(10) {
		wantStarts(t, "loss of power", fsys.CrashClone(rand.New(rand.NewPCG(seed, 0))), 33)
	}
}

func TestSyncLogStarts(t *testing.T) {
	m, fsys := withDeletedRecords(t)
	m.Halt() // no syncs in the background
	must(t, m.Log(orders0).IncrementLogStart(33))
	if failed := m.SyncLogStarts([]topic.Partition{orders0, orders1, orders2}); len(failed) > 0 {
		t.Fatal(failed)
	}
	wantStarts(t, "loss of power", fsys.CrashClone(nil), 33)

	fsys.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			return syscall.EIO
		}
		return nil
	})
	must(t, m.Log(orders0).IncrementLogStart(34))
	if failed := m.SyncLogStarts([]topic.Partition{orders0}); !errors.Is(failed[orders0], commitlog.ErrStorage) {
		t.Errorf("got %v, want a storage error", failed)
	}
}

func TestRecordsAreDeletedOnFullDisk(t *testing.T) {
	m, fsys := withDeletedRecords(t)
	fsys.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite {
			return &vfs.ShortWrite{N: 5, Err: syscall.ENOSPC}
		}
		return nil
	})
	must(t, m.Log(orders0).IncrementLogStart(30))
	fsys.SetHook(nil)
	must(t, m.Log(orders0).IncrementLogStart(31))
	must(t, checkpoint.Sync(fsys, ownStarts))
	wantStarts(t, "after the disk was full", fsys.CrashClone(nil), 31)
}

// At startup, a stored offset below the first segment is taken as a sign of remote records.
func TestRetentionUpdatesTheStoredLogStart(t *testing.T) {
	m, fsys := withDeletedRecords(t)
	for _, l := range m.Logs() {
		m.retainLog(l, time.Now().AddDate(1, 0, 0))
	}
	table, err := checkpoint.ReadLogStarts(fsys, ownStarts)
	must(t, err)
	if len(table.Entries) != 1 || table.Entries[orders0].Offset != 60 {
		t.Errorf("got the entries %v, want only offset 60 for %v", table.Entries, orders0)
	}
}
