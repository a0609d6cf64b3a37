package overlay

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
	"github.com/gregor-kafka/gregor/vfs/vfstest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newOverlay returns an overlay of a directory /d with the given files. Any change of the base fails the test.
func newOverlay(t *testing.T, memory int64, files map[string][]byte) (o *FS, base, temp *vfs.Mem) {
	base, temp = vfs.NewMem(), vfs.NewMem()
	must(t, vfs.MkdirAll(base, "/d/sub", 0o755))
	for name, data := range files {
		must(t, vfs.WriteFileAtomic(base, name, data))
	}
	base.SetHook(func(op vfs.Op) error {
		if op.Kind.Changes() || op.Kind == vfs.OpSetModTime || op.Kind == vfs.OpLock {
			t.Errorf("the base was changed: %v", op)
		}
		return nil
	})
	o = New(Options{Base: base, MemoryMax: memory, TempFS: temp, TempDir: "/"})
	t.Cleanup(func() { must(t, o.Close()) })
	return o, base, temp
}

func TestConformance(t *testing.T) {
	for name, memory := range map[string]int64{"memory": 1 << 30, "file": 0} {
		t.Run(name, func(t *testing.T) {
			vfstest.Run(t, func(t *testing.T) (vfs.FS, string) {
				o, _, _ := newOverlay(t, memory, nil)
				return o, "/d/sub"
			})
		})
	}
}

// Random writes and truncations of a file of the base give the same bytes as on a slice, within the memory limit.
func TestRandomChanges(t *testing.T) {
	for seed := range uint64(20) {
		rng, source := rand.New(rand.NewPCG(seed, 0)), rand.NewChaCha8([32]byte{byte(seed)})
		want := make([]byte, rng.IntN(5*pageSize)>>(seed%2*8)) // half of the files are small enough to be cached
		source.Read(want)
		o, _, temp := newOverlay(t, 2*pageSize, map[string][]byte{"/d/f": want})
		f, err := o.OpenFile("/d/f", os.O_RDWR, 0)
		must(t, err)
		for step := range 50 {
			at, data := rng.IntN(6*pageSize), make([]byte, 1+rng.IntN(1<<rng.IntN(16)))
			source.Read(data)
			if rng.IntN(4) == 0 {
				must(t, f.Truncate(int64(at)))
				want = append(want, make([]byte, at)...)[:at]
			} else {
				_, err = f.WriteAt(data, int64(at))
				must(t, err)
				want = append(want, make([]byte, max(0, at+len(data)-len(want)))...)
				copy(want[at:], data)
			}
			got, err := vfs.ReadFile(o, "/d/f", 1<<20)
			if err != nil || !bytes.Equal(got, want) || o.pages.mu.memory > 2*pageSize {
				t.Fatalf("seed %d, step %d: got %d bytes, want %d others; memory %d, err %v", seed, step, len(got), len(want), o.pages.mu.memory, err)
			}
		}
		must(t, errors.Join(o.Remove("/d/f"), f.Close()))
		if s := &o.pages.mu; s.memory != 0 || int64(len(s.unused))*pageSize != s.size {
			t.Errorf("seed %d: a removed file keeps pages: %d bytes of memory, %d unused pages in %d bytes", seed, s.memory, len(s.unused), s.size)
		}
		if left, _ := temp.ReadDir("/"); len(left) > 0 {
			t.Errorf("the temporary directory has %s", left[0].Name())
		}
	}
}

func TestNamesOfTheBase(t *testing.T) {
	o, _, _ := newOverlay(t, 0, map[string][]byte{"/d/sub/a": []byte("a"), "/d/sub/b": []byte("b"), "/d/c": []byte("c")})
	if err := o.Remove("/d/sub"); !errors.Is(err, syscall.ENOTEMPTY) {
		t.Fatalf("removing a directory with files: got %v", err)
	}
	must(t, errors.Join(o.Rename("/d/sub", "/d/moved"), o.Rename("/d/c", "/d/moved/b"), o.Mkdir("/d/sub", 0o755)))
	for name, want := range map[string]string{"/d/moved/a": "a", "/d/moved/b": "c", "/d/c": "", "/d/sub/a": ""} {
		if got, err := vfs.ReadFile(o, name, 10); string(got) != want || errors.Is(err, os.ErrNotExist) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
	past := time.Unix(1, 0)
	must(t, errors.Join(o.SetModTime("/d", past), o.Hide("/d/moved")))
	if info, err := o.Stat("/d"); err != nil || !info.ModTime().After(past) {
		t.Errorf("got %v, %v; want a new modification time", info, err)
	}
	if left, err := o.ReadDir("/d"); err != nil || len(left) != 1 || left[0].Name() != "sub" {
		t.Errorf("got %v, %v; want only sub", left, err)
	}
}

func TestDiskErrorConcernsOneFile(t *testing.T) {
	o, base, _ := newOverlay(t, 0, map[string][]byte{"/d/f": []byte("data")})
	base.SetHook(func(op vfs.Op) error {
		if op.Kind == vfs.OpRead {
			return syscall.EIO
		}
		return nil
	})
	if _, err := vfs.ReadFile(o, "/d/f", 10); vfs.FaultOf(err) != vfs.ValueFault {
		t.Errorf("got %v of class %v, want a value fault", err, vfs.FaultOf(err))
	}
}
