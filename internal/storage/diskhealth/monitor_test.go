package diskhealth

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

const timeout = 4 * time.Second

// watched returns a monitor of /a and /ab.
func watched(t testing.TB) (*vfs.Mem, *Monitor) {
	t.Helper()
	mem := vfs.NewMem()
	if err := errors.Join(mem.Mkdir("/a", 0o755), mem.Mkdir("/ab", 0o755)); err != nil {
		t.Fatal(err)
	}
	return mem, New(mem, []string{"/a/", "/ab", "/a"}, timeout)
}

// during checks both directories for a virtual duration, and returns the distinct states that /ab went through. /a must stay healthy.
func during(t *testing.T, m *Monitor, d time.Duration) (states []State) {
	t.Helper()
	for range d / Interval {
		time.Sleep(Interval)
		synctest.Wait()
		if s := m.Check("/a"); s != (State{}) {
			t.Fatalf("the other directory is %+v", s)
		}
		if s := m.Check("/ab"); len(states) == 0 || states[len(states)-1] != s {
			states = append(states, s)
		}
	}
	return states
}

func wantStates(t *testing.T, got []State, want ...State) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func TestStall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		mem, m := watched(t)
		var delay atomic.Int64
		mem.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir {
				time.Sleep(time.Duration(delay.Load()))
			}
			return nil
		})
		delay.Store(int64(timeout - time.Second))
		for range 10 { // a busy disk always has slow operations under way
			go m.FS().SyncDir("/ab")
			wantStates(t, during(t, m, time.Second), State{})
		}
		wantStates(t, during(t, m, timeout), State{})

		delay.Store(int64(2 * timeout))
		go m.FS().SyncDir("/ab")
		wantStates(t, during(t, m, timeout+time.Second), State{}, State{Stalled: true})
		wantStates(t, during(t, m, 10*timeout), State{Stalled: true}) // each probe returns, but too late

		delay.Store(0)
		wantStates(t, during(t, m, 6*timeout), State{Stalled: true}, State{SlowSyncs: true}, State{})
		m.Wait()
	})
}

func TestNoSpace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		mem, m := watched(t)
		mem.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && op.Size > 100<<10 { // a small probe would fit
				return syscall.EDQUOT
			}
			return nil
		})
		if err := vfs.WriteFileAtomic(m.FS(), "/ab/f", make([]byte, 200<<10)); !errors.Is(err, syscall.EDQUOT) {
			t.Fatal(err)
		}
		wantStates(t, during(t, m, 5500*time.Millisecond), State{NoSpace: true})
		mem.SetHook(nil)
		wantStates(t, during(t, m, 2*time.Second), State{NoSpace: true}, State{})
		if _, err := mem.Stat("/ab/" + ProbeFile); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the probe file is left: %v", err)
		}
	})
}

// BenchmarkWrite shows what watching adds to a small write.
func BenchmarkWrite(b *testing.B) {
	dir := b.TempDir()
	for name, fsys := range map[string]vfs.FS{"plain": vfs.OS, "watched": New(vfs.OS, []string{dir}, timeout).FS()} {
		b.Run(name, func(b *testing.B) {
			f, err := fsys.OpenFile(dir+"/"+name, os.O_RDWR|os.O_CREATE, 0o644)
			if err != nil {
				b.Fatal(err)
			}
			defer f.Close()
			for p := make([]byte, 100); b.Loop(); {
				if _, err := f.WriteAt(p, 0); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestBackgroundOperation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		mem, m := watched(t)
		release := make(chan struct{})
		mem.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpSyncDir {
				<-release
			}
			return nil
		})
		var progress, step int64
		waiting := false
		m.SetAwaited(func(string) (int64, bool) {
			progress += step
			return progress, waiting
		})
		slow, stalled := State{Slow: "/ab"}, State{Stalled: true}

		go m.FS().SyncDir("/ab")
		wantStates(t, during(t, m, 2*timeout), State{}, slow)
		waiting, step = true, 1 // a busy log
		wantStates(t, during(t, m, 2*timeout), slow)
		step = 0
		wantStates(t, during(t, m, timeout), slow, stalled)
		waiting = false
		wantStates(t, during(t, m, timeout), stalled)
		release <- struct{}{}
		wantStates(t, during(t, m, timeout), stalled, State{})

		go m.FS().SyncDir("/ab")
		wantStates(t, during(t, m, hungFactor*timeout), State{}, slow)
		wantStates(t, during(t, m, Interval), stalled)
		release <- struct{}{}
		m.Wait()
	})
}
