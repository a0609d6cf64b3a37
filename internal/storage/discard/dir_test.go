package discard

import (
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	logDir     = "/data"
	replicaDir = "/data/orders-3"
	firstLog   = "00000000000000000000.log"
)

var orders = topic.Partition{Topic: "orders", Partition: 3}

func noteFor(r Reason) Note {
	return Note{Topic: "orders", Partition: 3, Reason: r, Detail: "why", Time: time.Unix(1e9, 0).UTC(), Start: 5, End: 9}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withReplica returns a file system in which replicaDir durably has the given files.
func withReplica(t *testing.T, files map[string]string) *vfs.Mem {
	t.Helper()
	fsys := vfs.NewMem()
	check(t, errors.Join(vfs.MkdirAll(fsys, replicaDir, 0o755), fsys.SyncDir("/"), fsys.SyncDir(logDir)))
	for name, data := range files {
		check(t, vfs.WriteFileAtomic(fsys, filepath.Join(replicaDir, name), []byte(data)))
	}
	return fsys
}

// failOnce makes the next operation of a kind fail.
func failOnce(fsys *vfs.Mem, kind vfs.OpKind, err error) {
	fsys.SetHook(func(op vfs.Op) (result error) {
		if op.Kind == kind {
			result, err = err, nil
		}
		return result
	})
}

func namesIn(t *testing.T, fsys vfs.FS, dir string) string {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	check(t, err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return strings.Join(names, " ")
}

// afterCrashes checks what several different power losses leave of a file system.
func afterCrashes(fsys *vfs.Mem, verify func(*vfs.Mem)) {
	for seed := range uint64(16) {
		verify(fsys.CrashClone(rand.New(rand.NewPCG(seed, 0))))
	}
}

func TestCreateAndCopyAreDurable(t *testing.T) {
	fsys, n, id := withReplica(t, nil), noteFor(Diverged), uuid.UUID{7}
	dir, err := Create(fsys, logDir, id, n)
	check(t, err)
	if !regexp.MustCompile(`^orders-3\.[0-9a-f]{32}-stray$`).MatchString(filepath.Base(dir)) {
		t.Errorf("got %s, want a name in Kafka's format", dir)
	}
	check(t, Copy(fsys, dir, firstLog, strings.NewReader("records")))
	afterCrashes(fsys, func(fsys *vfs.Mem) {
		e := ReadEntry(fsys, dir, ReadNote(fsys, dir, orders))
		data, err := vfs.ReadFile(fsys, filepath.Join(dir, firstLog), 100)
		if e.Note != n || e.ID() != orders || e.TopicID != id || string(data) != "records" {
			t.Fatalf("got %+v with %q (%v), want the note, the topic ID and the records", e, data, err)
		}
	})
}

func TestCreateNames(t *testing.T) {
	fsys, n := withReplica(t, nil), noteFor(Diverged)
	n.Topic = strings.Repeat("t", 249)
	first, err := Create(fsys, logDir, uuid.Zero, n)
	check(t, err)
	second, err := Create(fsys, logDir, uuid.Zero, n)
	check(t, err)
	if first == second || len(filepath.Base(second)) != 255 {
		t.Errorf("got %s and %s, want two names of 255 bytes", first, second)
	}
	if got := ReadNote(fsys, second, orders); got != n {
		t.Errorf("got %+v, want the note with the full topic name", got)
	}
	if got := namesIn(t, fsys, second); got != NoteFile {
		t.Errorf("got the files %q without a topic ID, want only the note", got)
	}
}

func TestFailureLeavesDirectoryUnchanged(t *testing.T) {
	f := func(name, dir string, do func(vfs.FS) error, kinds ...vfs.OpKind) {
		t.Helper()
		for _, kind := range kinds {
			fsys := withReplica(t, nil)
			before := namesIn(t, fsys, dir)
			failOnce(fsys, kind, syscall.EIO)
			err := do(fsys)
			if after := namesIn(t, fsys, dir); !errors.Is(err, syscall.EIO) || after != before {
				t.Errorf("%s with a failed %v: got %v and %q, want EIO and %q", name, kind, err, after, before)
			}
		}
	}
	f("Create", logDir, func(fsys vfs.FS) error {
		_, err := Create(fsys, logDir, uuid.UUID{7}, noteFor(Diverged))
		return err
	}, vfs.OpStat, vfs.OpMkdir, vfs.OpWrite, vfs.OpSyncDir)
	f("Rename", logDir, func(fsys vfs.FS) error {
		_, err := Rename(fsys, replicaDir, noteFor(Diverged))
		return err
	}, vfs.OpStat, vfs.OpWrite, vfs.OpRename)
	copyFrom := func(source func() io.Reader) func(vfs.FS) error {
		return func(fsys vfs.FS) error { return Copy(fsys, replicaDir, firstLog, source()) }
	}
	f("Copy", replicaDir, copyFrom(func() io.Reader { return strings.NewReader("records") }),
		vfs.OpCreate, vfs.OpWrite, vfs.OpSync, vfs.OpClose, vfs.OpRename)
	f("Copy of an unreadable source", replicaDir, copyFrom(func() io.Reader { return iotest.ErrReader(syscall.EIO) }), vfs.OpSync)
}

func TestRenameIsDurable(t *testing.T) {
	fsys, want := withReplica(t, map[string]string{firstLog: "records"}), noteFor(Reassigned)
	dir, err := Rename(fsys, replicaDir, want)
	check(t, err)
	want.Renamed = true
	afterCrashes(fsys, func(fsys *vfs.Mem) {
		e := ReadEntry(fsys, dir, ReadNote(fsys, dir, orders))
		if names := namesIn(t, fsys, logDir); e.Note != want || e.Size != 7 || names != filepath.Base(dir) {
			t.Fatalf("got %+v among %q, want only that directory, with the note and 7 bytes", e, names)
		}
	})
}

func TestNameKeepsReasonOnFullDisk(t *testing.T) {
	for _, r := range []Reason{Diverged, Unmatched, Rebuilt, Unsynced, Reassigned, TopicDeleted, TopicAbsent} {
		fsys := withReplica(t, nil)
		failOnce(fsys, vfs.OpWrite, syscall.ENOSPC)
		dir, err := Rename(fsys, replicaDir, noteFor(r))
		check(t, err)
		if got := ReadNote(fsys, dir, orders); got.Reason != r || !got.Renamed || got.ID() != orders || !strings.Contains(got.Detail, "full") {
			t.Errorf("got %+v, want the reason %s without details", got, r)
		}
	}
}

func TestReadNote(t *testing.T) {
	kafkas, named := strings.Repeat("0", 32), strayID(strings.Repeat("0", 16), Rebuilt)
	f := func(name, id, note string, want Reason, wantDetail string) {
		t.Helper()
		fsys, dir := withReplica(t, map[string]string{NoteFile: note}), replicaDir+"."+id+"-stray"
		if note == "" {
			check(t, fsys.Remove(filepath.Join(replicaDir, NoteFile)))
		}
		check(t, fsys.Rename(replicaDir, dir))
		if got := ReadNote(fsys, dir, orders); got.Reason != want || got.ID() != orders || !strings.Contains(got.Detail, wantDetail) {
			t.Errorf("%s: got %+v, want %s with %q", name, got, want, wantDetail)
		}
	}
	note := func(r Reason) string {
		return `{"topic":"orders","partition":3,"detail":"from the file","reason":"` + string(r) + `"}`
	}
	f("renamed by Kafka", kafkas, "", Unrecorded, "no record")
	f("short ID", "0a", "", Unrecorded, "no record")
	f("name without a reason", kafkas, note(Diverged), Diverged, "from the file")
	f("name and note agree", named, note(Rebuilt), Rebuilt, "from the file")
	f("note from an earlier time", named, note(TopicDeleted), Rebuilt, "no details")
	f("corrupt note", named, "{", Unmatched, "cannot read")
	f("corrupt note in Kafka's directory", kafkas, "{", Unmatched, "cannot read")
	f("invalid topic", named, `{"topic":"a/b","reason":"rebuilt"}`, Unmatched, "cannot read")
}
