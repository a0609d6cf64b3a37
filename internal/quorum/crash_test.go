package quorum

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

var crashes = flag.Int("crashes", 0, "crash points per run of TestCrash; the default depends on LONG")

// TestCrash repeatedly crashes at a random file operation. After each restart, all committed records are present, the
// log has no gap or duplicate, and an unacknowledged change is either complete or absent.
func TestCrash(t *testing.T) {
	n := cmp.Or(*crashes, testsize.Of(50, 150))
	seed := rand.Uint64()
	rng := rand.New(rand.NewPCG(seed, 1))
	fsys, dir := metatest.MemDir(t)
	known := 0 // topics [0, known) are committed
	for i := range n {
		var err error
		if fsys, known, err = crashOnce(fsys, dir, rng, known); err != nil {
			t.Fatalf("crash %d with seed %d: %v", i, seed, err)
		}
	}
	t.Logf("%d topics after %d crashes", known, n)
}

// crashOnce opens the log, proposes topics until the crash and returns the surviving files.
func crashOnce(fsys *vfs.Mem, dir string, rng *rand.Rand, known int) (*vfs.Mem, int, error) {
	after := metatest.CrashHook(fsys, rng, rng.IntN(60))
	o := options(fsys, dir)
	o.SnapshotBytes = 2 << 10
	q, err := Open(o)
	if err == nil {
		if err := checkTopicsUpTo(q.Image(), known); err != nil {
			return nil, 0, err
		}
		if q.Image().TopicByID(metatest.TopicID(known)) != nil {
			known++ // the unacknowledged proposal before the last crash survived
		}
		for after() == nil {
			if _, err := propose(context.Background(), q, metatest.TopicRecords(known)); err == nil && after() == nil {
				known++
			}
		}
		q.Close()
	}
	clone := after()
	if clone == nil {
		return nil, 0, fmt.Errorf("no crash: %w", err)
	}
	return clone, known, checkFiles(clone, dir)
}

// checkTopicsUpTo checks that the image has the topics [0, known), and at most one more.
func checkTopicsUpTo(img *metadata.Image, known int) error {
	for n := range known {
		if img.TopicByID(metatest.TopicID(n)) == nil {
			return fmt.Errorf("topic %d of %d was committed and is lost", n, known)
		}
	}
	if got := img.NumTopics(); got > known+1 {
		return fmt.Errorf("%d topics, want %d or one more", got, known)
	}
	return nil
}

// checkFiles reads the segments as Kafka's tools would. Batches must be valid, offsets must have no gaps or duplicates,
// and only the last file may have a torn tail.
func checkFiles(fsys *vfs.Mem, dir string) error {
	list, err := fsys.ReadDir(metatest.LogDir(dir))
	if err != nil {
		return nil // crashed before the directory was created
	}
	var segments []string
	for _, e := range list {
		if strings.HasSuffix(e.Name(), logSuffix) {
			segments = append(segments, e.Name())
		}
	}
	next := int64(-1)
	seen := map[string]bool{}
	for _, name := range segments {
		b, err := vfs.ReadFile(fsys, filepath.Join(metatest.LogDir(dir), name), 1<<24)
		if err != nil {
			return err
		}
		base := segmentBase(name)
		if next >= 0 && base != next {
			return fmt.Errorf("segment %s follows offset %d", name, next)
		}
		next = base
		for batch, err := range record.Batches(b) {
			if err != nil || batch.Verify() != nil || batch.BaseOffset() != next {
				if name != segments[len(segments)-1] {
					return fmt.Errorf("%s: bad batch at offset %d: %v", name, next, err)
				}
				break
			}
			next = batch.NextOffset()
			if err := checkDuplicates(batch, seen); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkDuplicates(batch record.Batch, seen map[string]bool) error {
	if batch.IsControl() {
		return nil
	}
	records, err := metalog.DecodeBatch(batch)
	if err != nil {
		return err
	}
	if t, ok := records[0].(*metadata.TopicRecord); ok {
		if seen[t.Name] {
			return fmt.Errorf("topic %s is in the log twice", t.Name)
		}
		seen[t.Name] = true
	}
	return nil
}

// A crash at any operation of a snapshot loses nothing, because the log is removed only after the snapshot is durable.
func TestCrashDuringSnapshot(t *testing.T) {
	for point := range 25 {
		rng := rand.New(rand.NewPCG(uint64(point), 2))
		fsys, dir := metatest.MemDir(t)
		q := mustOpen(t, options(fsys, dir))
		for n := range 30 {
			mustPropose(t, q, metatest.TopicRecords(n)...)
		}
		state := metatest.StateOf(q.Image())
		after := metatest.CrashHook(fsys, rng, point)
		q.maybeSnapshot()
		left := after()
		if left == nil {
			left = fsys.CrashClone(rng)
		}
		fsys.SetHook(nil)
		mustClose(t, q)
		q = mustOpen(t, options(left, dir))
		if !slices.Equal(metatest.StateOf(q.Image()), state) {
			t.Errorf("crash at operation %d of a snapshot: the image differs", point)
		}
		mustClose(t, q)
	}
}
