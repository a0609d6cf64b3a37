package commitlog

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// readDuringScan starts a read_committed read at base, lets skip reads of that segment's file pass, and calls during
// while the next one is blocked. It returns the aborted transactions that the reader got. blocked is false if the
// reader needed no more than skip reads.
func readDuringScan(t *testing.T, mem *vfs.Mem, l *Log, base int64, skip int, during func()) (aborted []segment.AbortedTxn, blocked bool) {
	t.Helper()
	var reads atomic.Int64
	waiting, resume, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	mem.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && op.Name == dir+logName(base) && reads.Add(1) == int64(skip)+1 {
			close(waiting)
			<-resume
		}
		return nil
	})
	defer mem.SetHook(nil)
	go func() {
		defer close(done)
		r, err := l.Read(base, 1<<20, ReadCommitted, segment.WholeFirst)
		if err != nil {
			t.Error(err)
		}
		r.Slice.Release()
		aborted = r.Aborted
	}()
	select {
	case <-waiting:
		blocked = true
		l.background.Wait() // the task that lists the sealed segments takes the lock too
		if !l.mu.TryLock() {
			t.Errorf("read %d of segment %d holds the append lock", skip, base)
		} else {
			l.mu.Unlock()
			during()
		}
		close(resume)
		<-done
	case <-done:
	}
	return aborted, blocked
}

// A read_committed read never reads a segment while it holds the append lock. Whichever read it is blocked in, a
// transaction is appended and aborted in the meantime, and the rebuilt index keeps that abort.
func TestAppendCompletesWhileReadIsScanning(t *testing.T) {
	for name, harm := range map[string]func(*vfs.Mem){
		"healthy":        func(*vfs.Mem) {},
		"missing index":  func(mem *vfs.Mem) { removeAll(t, mem, txnName(0)) },
		"corrupt marker": func(mem *vfs.Mem) { wipe(t, mem, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			for skip := 0; ; skip++ {
				mem := vfs.NewMem()
				o := transactions(t, mem)
				harm(mem)
				l := openLog(t, o)
				l.background.Wait()
				inTransactions(t, l)(9, "aborted") // 13; verifies the entries of the active segment
				aborted, blocked := readDuringScan(t, mem, l, 0, skip, func() { mustMark(t, l, marker(9, 0, true, 0)) })
				got, _ := committedReader(t, l)
				if want := []string{"3:kept0", "11:kept0"}; !slices.Equal(got, want) || len(aborted) < 2 {
					t.Fatalf("blocked in read %d: got the aborts %v and then %v, want at least 2 aborts and %v", skip, aborted, got, want)
				}
				if !blocked {
					if skip < 3 {
						t.Fatalf("the scan made only %d reads", skip)
					}
					return
				}
			}
		})
	}
}

// The index of the active segment is rebuilt while the writer changes that segment. An append is kept, and a roll or
// a truncation makes the reader scan again.
func TestActiveSegmentChangesDuringScan(t *testing.T) {
	f := func(name string, during func(l *Log), want ...string) {
		t.Run(name, func(t *testing.T) {
			injected := 0
			for skip := 0; ; skip++ {
				mem := vfs.NewMem()
				o := transactions(t, mem)
				removeAll(t, mem, txnName(6))
				l := openLog(t, o)
				inTransactions(t, l)(9, "late") // 13
				must(t, l.Scrub(nil))           // a reader that verifies checksums holds a lock of the segment
				_, blocked := readDuringScan(t, mem, l, 6, skip, func() { during(l) })
				if !blocked {
					break
				}
				injected++
				if got, corrupt := committedReader(t, l); !slices.Equal(got, want) || len(corrupt) > 0 {
					t.Fatalf("blocked in read %d: got %v, corrupt %v, want %v", skip, got, corrupt, want)
				}
			}
			if injected < 3 {
				t.Fatalf("the scan made only %d reads", injected)
			}
		})
	}
	abort := func(l *Log) { mustMark(t, l, marker(9, 0, true, 0)) }
	f("abort", abort, "3:kept0", "11:kept0")
	f("roll, then abort", func(l *Log) { must(t, l.Roll()); abort(l) }, "3:kept0", "11:kept0")
	f("truncation", func(l *Log) {
		must(t, l.TruncateTo(10))
		mustMark(t, l, marker(1, 0, false, 0)) // commits the record at 9, which was aborted before
	}, "3:kept0", "9:aborted0")
}
