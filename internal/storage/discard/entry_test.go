package discard

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestEntryContents(t *testing.T) {
	f := func(files map[string]string, wantSize int64, wantSegments int, wantComparable bool) {
		t.Helper()
		fsys := withReplica(t, files)
		e := ReadEntry(fsys, replicaDir, noteFor(Diverged))
		if e.Size != wantSize || len(e.segments) != wantSegments || e.Comparable() != wantComparable {
			t.Errorf("%v: got %+v, want %d bytes, %d segments and Comparable %t", files, e, wantSize, wantSegments, wantComparable)
		}
		if e.Empty() != (wantSize == 0) || e.Unserved() == e.Empty() {
			t.Errorf("%v: got Empty %t and Unserved %t for %d bytes", files, e.Empty(), e.Unserved(), wantSize)
		}
		if ReadEntry(fsys, replicaDir, noteFor(TopicDeleted)).Unserved() {
			t.Errorf("%v: the records of a deleted topic count as unserved", files)
		}
	}
	f(nil, 0, 0, true)
	f(map[string]string{firstLog: ""}, 0, 0, true)
	f(map[string]string{firstLog: "a", "00000000000000000005.log": "bc"}, 3, 2, true)
	f(map[string]string{"00000000000000000000.index": "a", firstLog + ".deleted": "b", "other.log": "c", NoteFile: "d"}, 0, 0, true)
	f(map[string]string{firstLog + ".swap": "a", "00000000000000000005.log": "bc"}, 3, 1, false)
	f(map[string]string{firstLog + ".aside": "a"}, 1, 0, false)
	f(map[string]string{"00000000000000000009-0000000001.checkpoint": "a"}, 1, 0, false)
}

func TestUnreadableEntryIsNotEmpty(t *testing.T) {
	fsys := withReplica(t, nil)
	failOnce(fsys, vfs.OpReadDir, syscall.EIO)
	e := ReadEntry(fsys, replicaDir, noteFor(Diverged))
	if !errors.Is(e.Err, syscall.EIO) || e.Empty() || e.Comparable() || !e.Unserved() {
		t.Errorf("got %+v, want an entry that may hold unserved records", e)
	}
}

func TestBatches(t *testing.T) {
	files := map[string]string{}
	for _, offset := range []int64{0, 1, 2, 3, 4, 5} {
		name := fmt.Sprintf("%020d.log", offset/3*3)
		files[name] += string(logtest.Values(t, record.BuilderOptions{BaseOffset: offset}, "value"))
	}
	fsys := withReplica(t, files)
	e := ReadEntry(fsys, replicaDir, noteFor(Diverged))
	const failed = -1
	f := func(name string, limit int, want ...int64) {
		t.Helper()
		var got []int64
		for b, err := range e.Batches() {
			if err != nil {
				got = append(got, failed)
			} else {
				got = append(got, b.BaseOffset())
			}
			if len(got) == limit {
				break
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the offsets %v, want %v", name, got, want)
		}
	}
	f("last segment first", 9, 3, 4, 5, 0, 1, 2)
	f("the caller stops", 2, 3, 4)
	logtest.Flip(t, fsys, replicaDir+"/"+firstLog, int64(len(files[firstLog])/3*2-2))
	f("corrupt batch", 9, 3, 4, 5, 0, 2)
	failOnce(fsys, vfs.OpRead, syscall.EIO)
	f("unreadable segment", 9, failed)
}
