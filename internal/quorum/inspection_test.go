package quorum

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/metatest"
	"github.com/gregor-kafka/gregor/vfs"
)

func mustRead(t testing.TB, o Options) *Quorum {
	t.Helper()
	q, err := Read(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, q) })
	return q
}

func kafkaDir(t testing.TB, set string) (*vfs.Mem, string) {
	t.Helper()
	fsys, dir := metatest.MemDir(t)
	metatest.CopyIn(t, fsys, dir, filepath.Join(goldenDir, set))
	return fsys, dir
}

// Read writes nothing, and on a standalone node it applies the whole log.
func TestReadWritesNothing(t *testing.T) {
	for set := range goldenSets {
		fsys, dir := kafkaDir(t, set)
		o := options(fsys, dir)
		fsys.SetHook(func(op vfs.Op) error {
			if op.Kind.Changes() {
				return fmt.Errorf("Read changes a file: %v", op)
			}
			return nil
		})
		q, err := Read(o)
		if err != nil {
			t.Fatalf("%s: %v", set, err)
		}
		fsys.SetHook(nil)
		checkTopics(t, q.Image(), set)
		e := q.Inspection()
		if e.Empty || e.Torn != 0 || len(e.EndOffsets) != 0 || len(e.States) == 0 {
			t.Errorf("%s: inspection %+v", set, e)
		}
		for _, c := range e.States {
			if c.Voters != nil && !slices.Equal(c.Voters, []int32{1}) || c.Leader != 1 && c.Leader != metalog.NoNode {
				t.Errorf("%s: recorded state %+v", set, c)
			}
		}
		state, end := metatest.StateOf(q.Image()), q.NextOffset()
		if err := q.Start(); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(metatest.StateOf(q.Image()), state) || q.NextOffset() != end+1 {
			t.Errorf("%s: Start changed the image, or moved the log end from %d to %d", set, end, q.NextOffset())
		}
		mustClose(t, q)
	}
	fsys, dir := metatest.MemDir(t)
	q := mustRead(t, options(fsys, dir))
	_, statErr := fsys.Stat(metatest.LogDir(dir))
	if e := q.Inspection(); !e.Empty || len(e.States) != 1 || !errors.Is(statErr, fs.ErrNotExist) {
		t.Errorf("a missing log: %+v", e)
	}
}

// After a clean shutdown, the Inspection reports any missing part of the log. It does not report what a crash can lose.
func TestRecordedEnds(t *testing.T) {
	f := func(name, set string, corrupt func(fsys *vfs.Mem, dir string), end int64, want ...string) {
		t.Helper()
		fsys, dir := kafkaDir(t, set)
		metatest.OverwriteFile(t, fsys, filepath.Join(metatest.LogDir(dir), "00000000000000000401.snapshot"), nil) // as in Kafka's original directory
		corrupt(fsys, metatest.LogDir(dir))
		e := mustRead(t, options(fsys, dir)).Inspection()
		var got []string
		for _, p := range e.EndOffsets {
			got = append(got, filepath.Base(p.Path))
		}
		if e.End != end || !slices.Equal(got, want) {
			t.Errorf("%s: end %d, recorded ends %v, want %d, %v", name, e.End, got, end, want)
		}
	}
	log := segmentName(0)
	truncate := func(size int64) func(*vfs.Mem, string) {
		return func(fsys *vfs.Mem, dir string) {
			b, err := vfs.ReadFile(fsys, filepath.Join(dir, log), 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			metatest.OverwriteFile(t, fsys, filepath.Join(dir, log), b[:size])
		}
	}
	const kraft = "kafka-4.4.0-kraft"
	f("whole", kraft, func(*vfs.Mem, string) {}, 401)
	f("missing", kraft, func(fsys *vfs.Mem, dir string) { metatest.MustRemove(t, fsys, filepath.Join(dir, log)) }, 0,
		"00000000000000000174-0000000001.checkpoint", "00000000000000000323-0000000001.checkpoint", "00000000000000000401.snapshot")
	f("empty", kraft, truncate(0), 0,
		"00000000000000000174-0000000001.checkpoint", "00000000000000000323-0000000001.checkpoint", "00000000000000000401.snapshot")
	f("last batch torn", kraft, truncate(26368), 400, "00000000000000000401.snapshot")
	f("no clean shutdown", kraft, func(fsys *vfs.Mem, dir string) {
		metatest.MustRemove(t, fsys, filepath.Join(dir, "00000000000000000401.snapshot"))
		truncate(26368)(fsys, dir)
	}, 400)
	f("epoch that is not in the log", kraft, func(fsys *vfs.Mem, dir string) {
		metatest.OverwriteFile(t, fsys, filepath.Join(dir, checkpoint.LeaderEpochs), []byte("0\n2\n1 0\n2 402\n"))
	}, 401, checkpoint.LeaderEpochs)
	f("epoch at the end", kraft, func(fsys *vfs.Mem, dir string) {
		metatest.OverwriteFile(t, fsys, filepath.Join(dir, checkpoint.LeaderEpochs), []byte("0\n2\n1 0\n2 401\n"))
	}, 401)
	f("epoch that is in the log", kraft, func(fsys *vfs.Mem, dir string) {
		metatest.OverwriteFile(t, fsys, filepath.Join(dir, checkpoint.LeaderEpochs), []byte("0\n1\n1 4000\n"))
	}, 401)
}

// gregor records the end offset at shutdown. Once a loss has been accepted, it is not reported again.
func TestAcceptLoss(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	q := mustOpen(t, options(fsys, dir))
	for n := range 5 {
		mustPropose(t, q, metatest.TopicRecords(n)...)
	}
	end := q.NextOffset()
	mustClose(t, q)
	path := filepath.Join(metatest.LogDir(dir), segmentName(0))
	b, err := vfs.ReadFile(fsys, path, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	metatest.OverwriteFile(t, fsys, path, b[:len(b)-20])
	q = mustRead(t, options(fsys, dir))
	if e := q.Inspection(); len(e.EndOffsets) != 1 || e.EndOffsets[0].End != end || e.Torn == 0 {
		t.Fatalf("inspection %+v, want a recorded end of %d", e, end)
	}
	if err := errors.Join(q.AcceptLoss(), q.Start()); err != nil {
		t.Fatal(err)
	}
	if got := q.Image().NumTopics(); got != 4 {
		t.Errorf("%d topics, want 4", got)
	}
	mustClose(t, q)
	if e := mustRead(t, options(fsys, dir)).Inspection(); len(e.EndOffsets) != 0 {
		t.Errorf("recorded ends after the loss was accepted: %+v", e.EndOffsets)
	}
}

// No crash makes gregor's own log look as if it had lost metadata.
func TestCrashIsNotReportedAsLoss(t *testing.T) {
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 3))
		fsys, dir := metatest.MemDir(t)
		o := options(fsys, dir)
		o.SnapshotBytes = 1 << 10
		mustClose(t, mustOpen(t, o))
		after := metatest.CrashHook(fsys, rng, rng.IntN(120))
		q, err := Open(o)
		for n := 0; err == nil && after() == nil && n < 40; n++ {
			_, err = propose(context.Background(), q, metatest.TopicRecords(n))
		}
		if q != nil {
			q.Close()
		}
		left := after()
		if left == nil {
			left = fsys.CrashClone(rng)
		}
		q, err = Read(options(left, dir))
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if e := q.Inspection(); len(e.EndOffsets) != 0 {
			t.Errorf("seed %d: recorded ends %+v are above the log end %d", seed, e.EndOffsets, e.End)
		}
		mustClose(t, q)
	}
}

// A crash may undo the first segment removal after a snapshot but not the second. The segments before the resulting gap
// are discarded.
func TestGapBelowSnapshot(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	o := options(fsys, dir)
	o.SnapshotBytes = 512
	q := mustOpen(t, o)
	first, err := vfs.ReadFile(fsys, filepath.Join(metatest.LogDir(dir), segmentName(0)), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for n := range 20 {
		mustPropose(t, q, metatest.TopicRecords(n)...)
	}
	q.maybeSnapshot()
	state, end := metatest.StateOf(q.Image()), q.NextOffset()
	mustClose(t, q)
	segments := metatest.Names(t, fsys, dir, logSuffix)
	if segments[0] == segmentName(0) || segments[0] == segmentName(4) {
		t.Fatalf("segments %v, want a gap after the first", segments)
	}
	metatest.OverwriteFile(t, fsys, filepath.Join(metatest.LogDir(dir), segmentName(0)), first)
	q = mustOpen(t, o)
	if !slices.Equal(metatest.StateOf(q.Image()), state) || q.NextOffset() != end+1 {
		t.Errorf("the image differs, or the log ends at %d, want %d", q.NextOffset(), end+1)
	}
	if got := metatest.Names(t, fsys, dir, logSuffix); got[0] != segments[0] {
		t.Errorf("segments %v, want %v", got, segments)
	}
}

// A valid snapshot under the wrong name is rejected, and the error names the file.
func TestWrongSnapshot(t *testing.T) {
	for _, other := range []string{"00000000000000000000-0000000000.checkpoint", "00000000000000000174-0000000001.checkpoint"} {
		fsys, dir := kafkaDir(t, "kafka-4.4.0-kraft")
		b, err := vfs.ReadFile(fsys, filepath.Join(metatest.LogDir(dir), other), 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		const name = "00000000000000000323-0000000001.checkpoint"
		metatest.OverwriteFile(t, fsys, filepath.Join(metatest.LogDir(dir), name), b)
		if _, err := Read(options(fsys, dir)); !errors.Is(err, metalog.ErrCorrupt) || !strings.Contains(err.Error(), name) {
			t.Errorf("with the bytes of %s: %v", other, err)
		}
	}
}

// A record that cannot be applied fails the startup with its file, offset and content.
func TestRecordThatCannotBeApplied(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	q := mustOpen(t, options(fsys, dir))
	at := q.NextOffset()
	bad := []metadata.Record{&metadata.NoOpRecord{}, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(7)}}
	if err := q.commit(context.Background(), bad); err == nil {
		t.Fatal("no error")
	}
	mustClose(t, q)
	_, err := Read(options(fsys, dir))
	if !errors.Is(err, metalog.ErrCorrupt) || !errors.Is(err, metadata.ErrCorrupt) {
		t.Fatalf("got %v, want metalog.ErrCorrupt", err)
	}
	for _, want := range []string{segmentName(0), fmt.Sprintf("(offset %d)", at), "record 2 of 2", "RemoveTopicRecord", metatest.TopicID(7).String()} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in %v", want, err)
		}
	}
}

// A record that cannot be applied at run time is reported, and nothing is written after it.
func TestBroken(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	var reported []error
	o := options(fsys, dir)
	o.OnBroken = func(err error) { reported = append(reported, err) }
	q := mustOpen(t, o)
	state := metatest.StateOf(q.Image())
	if err := q.commit(context.Background(), []metadata.Record{&metadata.RemoveTopicRecord{TopicID: metatest.TopicID(7)}}); !errors.Is(err, metadata.ErrCorrupt) {
		t.Errorf("got %v, want metalog.ErrCorrupt", err)
	}
	end := q.NextOffset()
	if _, err := propose(context.Background(), q, metatest.TopicRecords(1)); !errors.Is(err, metadata.ErrCorrupt) || q.NextOffset() != end {
		t.Errorf("after it: got %v, log from %d to %d", err, end, q.NextOffset())
	}
	if len(reported) != 1 || !slices.Equal(metatest.StateOf(q.Image()), state) {
		t.Errorf("OnBroken got %v, want one error and an unchanged image", reported)
	}
}

func TestRecordedStates(t *testing.T) {
	f := func(name, set string, change func(fsys *vfs.Mem, dir string), want ...string) {
		t.Helper()
		fsys, dir := kafkaDir(t, set)
		change(fsys, metatest.LogDir(dir))
		var got []string
		for _, c := range mustRead(t, options(fsys, dir)).Inspection().States {
			got = append(got, fmt.Sprintf("%s: %v, %d", c.Detail, c.Voters, c.Leader))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	state := func(text string) func(*vfs.Mem, string) {
		return func(fsys *vfs.Mem, dir string) {
			metatest.OverwriteFile(t, fsys, filepath.Join(dir, checkpoint.QuorumState), []byte(text))
		}
	}
	f("static", "kafka-4.4.0-kraft", func(*vfs.Mem, string) {}, "LeaderChange of epoch 1: [1], 1")
	f("dynamic", "kafka-4.4.0-kraft-dynamic", func(*vfs.Mem, string) {}, "KRAFT_VOTERS at offset 0: [1], -1", "LeaderChange of epoch 1: [1], 1")
	f("a later epoch", "kafka-4.4.0-kraft", state(`{"clusterId":"","leaderId":2,"leaderEpoch":2,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1},{"voterId":2}],"data_version":0}`),
		"LeaderChange of epoch 1: [1], 1", "epoch 2: [1 2], 2")
	f("a corrupt file of the same epoch", "kafka-4.4.0-kraft", state(`{"clusterId":"","leaderId":1,"leaderEpoch":1,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":3}],"data_version":0}`),
		"LeaderChange of epoch 1: [1], 1")
	f("formatted", "kafka-4.4.0-kraft-dynamic", func(fsys *vfs.Mem, dir string) {
		for _, name := range metatest.Names(t, fsys, filepath.Dir(dir), "") {
			if name != "00000000000000000000-0000000000.checkpoint" {
				metatest.MustRemove(t, fsys, filepath.Join(dir, name))
			}
		}
	}, "KRAFT_VOTERS: [1], -1", "epoch 0: [], -1")
}

// A corrupt quorum-state is rebuilt if the log names the voters, and rejected otherwise.
func TestCorruptQuorumState(t *testing.T) {
	fsys, dir := kafkaDir(t, "kafka-4.4.0-kraft")
	path := filepath.Join(metatest.LogDir(dir), checkpoint.QuorumState)
	for _, text := range []string{"", "{", `{"leaderEpoch":-5}`, "\x00\x00\x00"} {
		metatest.OverwriteFile(t, fsys, path, []byte(text))
		mustClose(t, mustOpen(t, options(fsys, dir)))
		if b, err := vfs.ReadFile(fsys, path, 1<<10); err != nil || !strings.Contains(string(b), `"leaderId":1,`) {
			t.Errorf("with %q: %s, %v", text, b, err)
		}
	}
	metatest.MustRemove(t, fsys, filepath.Join(metatest.LogDir(dir), segmentName(0)))
	metatest.OverwriteFile(t, fsys, path, []byte("{"))
	if _, err := Read(options(fsys, dir)); !errors.Is(err, metalog.ErrCorrupt) || !strings.Contains(err.Error(), checkpoint.QuorumState) {
		t.Errorf("without a log: %v", err)
	}
}

// After a takeover the node is the only voter, even if the voters are stored in the log.
func TestTakeOver(t *testing.T) {
	for set := range goldenSets {
		fsys, dir := kafkaDir(t, set)
		o := options(fsys, dir)
		o.NodeID = 2
		q := mustRead(t, o)
		q.TakeOver(metatest.TopicID(2))
		if err := q.Start(); err != nil {
			t.Fatal(err)
		}
		mustPropose(t, q, metatest.TopicRecords(500)...)
		q.maybeSnapshot()
		mustClose(t, q)
		for _, c := range mustRead(t, o).Inspection().States {
			if c.Voters != nil && !slices.Equal(c.Voters, []int32{2}) || c.Leader != 2 && c.Leader != metalog.NoNode {
				t.Errorf("%s: recorded state %+v after the takeover", set, c)
			}
		}
	}
}

func TestRemovedTopics(t *testing.T) {
	fsys, dir := metatest.MemDir(t)
	q := mustOpen(t, options(fsys, dir))
	for n := range 3 {
		mustPropose(t, q, metatest.TopicRecords(n)...)
	}
	mustPropose(t, q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(1)})
	got, err := q.RemovedTopics(map[uuid.UUID]bool{metatest.TopicID(1): true, metatest.TopicID(2): true, metatest.TopicID(9): true})
	if err != nil || len(got) != 1 || !got[metatest.TopicID(1)] {
		t.Errorf("got %v, %v, want topic 1", got, err)
	}
}

// A batch that is written but not yet synced is in the file and not in the log. A reader ignores it.
func TestRemovedTopicsDuringWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		fsys, dir := metatest.MemDir(t)
		q := mustOpen(t, options(fsys, dir))
		defer mustClose(t, q)
		proposeTopics(t, q, 1, 3)
		for range 10 { // more than one buffer of the reader
			mustPropose(t, q, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "large", Value: new(strings.Repeat("x", 30_000))})
		}
		mustPropose(t, q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(1)})
		defer metatest.Hang(fsys, logSuffix)()
		go tryPropose(q, &metadata.RemoveTopicRecord{TopicID: metatest.TopicID(2)})
		synctest.Wait()
		removed, err := q.RemovedTopics(map[uuid.UUID]bool{metatest.TopicID(1): true, metatest.TopicID(2): true})
		if err != nil || !removed[metatest.TopicID(1)] || removed[metatest.TopicID(2)] {
			t.Errorf("got %v, %v, want only the first topic", removed, err)
		}
	})
}
