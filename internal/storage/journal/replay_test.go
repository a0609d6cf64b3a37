package journal

import (
	"bytes"
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

var update = flag.Bool("update", false, "rewrite testdata/version1")

// crashed returns a disk after a power loss. The segment of t-0 has the first of its three batches, and the journal has
// the others, each in a group of its own. t-1 has only a void.
func crashed(t *testing.T) (disk *vfs.Mem, batches [3][]byte) {
	withJournal(t, 1<<10, 4, func(f *fixture) {
		l, voided := f.log(0).append("synced"), f.log(1).append("void")
		must(f.t, l.SyncRecords())
		l.durable = l.segment.Size()
		f.commit(voided)
		must(f.t, f.Void(voided.member))
		f.commit(l.append("second"))
		f.commit(l.append("third"))
		disk = f.fs.CrashClone(nil)
	})
	return disk, [3][]byte{batchAt(t, 0, "synced"), batchAt(t, 1, "second"), batchAt(t, 2, "third")}
}

// Every later release must replay this file.
func TestVersion1(t *testing.T) {
	const path = "testdata/version1"
	disk, batches := crashed(t)
	written := read(t, disk, pathIn(testDir))
	if *update {
		must(t, os.WriteFile(path, written, 0o644))
	}
	stored, err := os.ReadFile(path)
	must(t, err)
	if !bytes.Equal(written, stored) {
		t.Error("the format has changed, so it needs a new version")
	}
	write(t, disk, pathIn(testDir), stored)
	replay(t, disk)
	if !bytes.Equal(read(t, disk, segmentPath(0)), slices.Concat(batches[:]...)) {
		t.Error("the replay has not restored the batches")
	}
}

func TestLaterVersionStopsTheReplay(t *testing.T) {
	disk, _ := crashed(t)
	b := read(t, disk, pathIn(testDir))
	be.PutUint32(b[16:], version+1)
	be.PutUint32(b[32:], crc32c.Checksum(b[:32]))
	write(t, disk, pathIn(testDir), b)
	_, err := Replay(disk, testDir, time.Now())
	logtest.WantError(t, err, err, pathIn(testDir), "version 2")
	if !bytes.Equal(read(t, disk, pathIn(testDir)), b) {
		t.Error("the journal has changed")
	}
}

// Kafka or an earlier release has used the directory after the power loss.
func TestReplayChangesNothingOfAnotherBroker(t *testing.T) {
	f := func(reason string, change func(disk *vfs.Mem, first []byte)) {
		t.Run(reason, func(t *testing.T) {
			disk, batches := crashed(t)
			change(disk, batches[0])
			theirs := read(t, disk, segmentPath(0))
			r := replay(t, disk)
			if len(r.Restored) > 0 || !bytes.Equal(read(t, disk, segmentPath(0)), theirs) {
				t.Fatal("the replay has changed the log of another broker")
			}
			if len(r.SetAside) != 1 || !strings.Contains(r.SetAside[0].Reason, reason) {
				t.Fatalf("got %+v", r)
			}
			aside := read(t, disk.CrashClone(nil), filepath.Join(r.SetAside[0].Path, segment.Name(1, segment.LogFile, "")))
			if !bytes.Equal(aside, slices.Concat(batches[1:]...)) {
				t.Errorf("%d bytes are set aside", len(aside))
			}
		})
	}
	inLog := func(name string) string { return filepath.Join(logDir(0), name) }
	for _, value := range []string{"x", "theirs", strings.Repeat("x", 2<<20)} {
		f("other batches are in their place", func(disk *vfs.Mem, first []byte) {
			write(t, disk, segmentPath(0), slices.Concat(first, batchAt(t, 1, value)))
		})
	}
	f("the batches before them have changed", func(disk *vfs.Mem, _ []byte) {
		write(t, disk, segmentPath(0), batchAt(t, 0, "theirs"))
	})
	f("the batches before them have changed", func(disk *vfs.Mem, _ []byte) { write(t, disk, segmentPath(0), nil) })
	f("is missing", func(disk *vfs.Mem, _ []byte) { must(t, vfs.RemoveAll(disk, logDir(0))) })
	f("another segment has their offsets", func(disk *vfs.Mem, _ []byte) {
		write(t, disk, inLog(segment.Name(1, segment.LogFile, "")), batchAt(t, 1, "theirs"))
	})
	f("a later leader epoch", func(disk *vfs.Mem, _ []byte) {
		must(t, checkpoint.WriteEpochs(disk, inLog(checkpoint.LeaderEpochs), []checkpoint.EpochEntry{{}, {Epoch: 1, StartOffset: 1}}))
	})
	f("another topic", func(disk *vfs.Mem, _ []byte) {
		must(t, checkpoint.WritePartitionMetadata(disk, inLog(checkpoint.PartitionMetadataFile), uuid.UUID{0: 2}))
	})
	f("another broker has used", func(disk *vfs.Mem, _ []byte) {
		write(t, disk, filepath.Join(testDir, checkpoint.CleanShutdown), []byte(`{"version":0,"brokerEpoch":5}`))
	})
}

func TestReplayDoesNotUndoTheRetentionOfAnotherBroker(t *testing.T) {
	disk, _ := crashed(t)
	must(t, disk.Remove(segmentPath(0)))
	must(t, checkpoint.WriteEpochs(disk, filepath.Join(logDir(0), checkpoint.LeaderEpochs), []checkpoint.EpochEntry{{StartOffset: 3}}))
	if r := replay(t, disk); !r.IsZero() || read(t, disk, segmentPath(0)) != nil {
		t.Errorf("got %+v", r)
	}
}

// A power loss leaves any part of the unsynced batches, or blocks of other files.
func TestReplayRepairsTornSegments(t *testing.T) {
	crashedDisk, batches := crashed(t)
	whole := slices.Concat(batches[:]...)
	for at := len(batches[0]); at <= len(whole); at++ {
		zeroed := slices.Concat(batches[0], make([]byte, at-len(batches[0])), whole[at:])
		stale := slices.Concat(whole[:at], bytes.Repeat([]byte{0xa5}, len(whole)-at))
		for _, torn := range [][]byte{whole[:at], zeroed, stale} {
			disk := crashedDisk.CrashClone(nil)
			write(t, disk, segmentPath(0), torn)
			if r := replay(t, disk); len(r.SetAside) > 0 || !bytes.Equal(read(t, disk, segmentPath(0)), whole) {
				t.Fatalf("byte %d of %x: got %+v", at, torn, r)
			}
		}
	}
}

// Only a change within the last group can pass for a torn write.
func TestEachCorruptByteIsReportedOrHarmless(t *testing.T) {
	crashedDisk, batches := crashed(t)
	write(t, crashedDisk, filepath.Join(testDir, checkpoint.CleanState), []byte("marker"))
	journal := read(t, crashedDisk, pathIn(testDir))
	lastGroup := bytes.LastIndex(journal, journal[24:32])
	end := bytes.Index(journal, batches[2]) + len(batches[2])
	for at := range journal {
		disk := crashedDisk.CrashClone(nil)
		logtest.Flip(t, disk, pathIn(testDir), int64(at))
		r := replay(t, disk)
		disk = disk.CrashClone(nil)
		found := read(t, disk, segmentPath(0))
		switch {
		case at < lastGroup:
			isKept := r.CorruptPath != "" && len(read(t, disk, pathIn(r.CorruptPath)+".aside")) == len(journal)
			if r.Corruption == nil || !isKept || read(t, disk, filepath.Join(testDir, checkpoint.CleanState)) != nil {
				t.Fatalf("byte %d: a corrupt journal is not reported, is not kept or has left the start marker: %+v", at, r)
			}
			if at < headerSize && at/4 != 20/4 && !bytes.Equal(found, slices.Concat(batches[:]...)) { // other than the chunk size
				t.Fatalf("byte %d: a corrupt header has cost the frames", at)
			}
		case r.Corruption != nil:
			t.Fatalf("byte %d: a torn write counts as corrupt: %v", at, r.Corruption)
		case at < end && !bytes.Equal(found, slices.Concat(batches[:2]...)), at >= end && !bytes.Equal(found, slices.Concat(batches[:]...)):
			t.Fatalf("byte %d: the segment has %d bytes", at, len(found))
		}
	}
}

// A replay that meets a full disk, and then a power loss, can be repeated.
func TestInterruptedReplay(t *testing.T) {
	crashedDisk, batches := crashed(t)
	for failAt := 1; ; failAt++ {
		disk := crashedDisk.CrashClone(nil)
		var mu sync.Mutex
		left := failAt
		disk.SetHook(func(op vfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if op.Kind.Changes() {
				left--
			}
			if op.Kind.Changes() && left <= 0 {
				return syscall.ENOSPC
			}
			return nil
		})
		_, err := Replay(disk, testDir, time.Now())
		if err != nil && left > 0 {
			t.Fatalf("operation %d: got %v", failAt, err)
		}
		if left > 0 {
			return
		}
		for seed := range uint64(20) {
			again := disk.CrashClone(rand.New(rand.NewPCG(seed, 0)))
			r := replay(t, again)
			if len(r.SetAside) > 0 || !bytes.Equal(read(t, again, segmentPath(0)), slices.Concat(batches[:]...)) {
				t.Fatalf("operation %d, seed %d: acknowledged records are lost: %+v", failAt, seed, r)
			}
		}
	}
}

// FuzzReplay replays any journal. With reseal, the frames get valid checksums, so that their entries are read.
func FuzzReplay(f *testing.F) {
	stored, err := os.ReadFile("testdata/version1")
	must(f, err)
	f.Add(bytes.TrimRight(stored, "\x00"), false)
	f.Add(stored, true)
	f.Fuzz(func(t *testing.T, journal []byte, reseal bool) {
		journal = bytes.Clone(journal)
		if reseal && len(journal) >= headerSize {
			resealFrames(journal)
		}
		disk := vfs.NewMem()
		must(t, vfs.MkdirAll(disk, logDir(0), 0o755))
		valid := batchAt(t, 0, "synced")
		write(t, disk, segmentPath(0), valid)
		write(t, disk, pathIn(testDir), journal)
		disk.SetHook(func(op vfs.Op) error {
			if !strings.HasPrefix(filepath.ToSlash(op.Name), testDir) {
				t.Errorf("%v leaves the log directory", op)
			}
			return nil
		})
		_, err := Replay(disk, testDir, time.Now())
		if err != nil && !strings.Contains(err.Error(), "this release reads only") {
			t.Fatal(err)
		}
		found := read(t, disk, segmentPath(0))
		if !bytes.HasPrefix(found, valid) {
			t.Fatal("the replay has replaced a valid batch")
		}
		for _, err := range record.Batches(found) {
			if err != nil {
				t.Fatalf("the replay has corrupted the segment: %v", err)
			}
		}
	})
}

func resealFrames(b []byte) {
	be.PutUint32(b[32:], crc32c.Checksum(b[:32]))
	for at := headerSize; at+frameHeaderSize <= len(b); {
		end := at + frameHeaderSize + int(min(be.Uint32(b[at+12:]), uint32(len(b)-at-frameHeaderSize)))
		f := frame{number: be.Uint64(b[at+16:]), synced: be.Uint64(b[at+24:]), oldest: be.Uint64(b[at+32:])}
		f.seal(b[at:end], [8]byte(b[24:]))
		at = end
	}
}
