package launch

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/ownership"
)

// A machine is a folder in which a test chooses the mount points.
type machine struct {
	t       *testing.T
	root    string
	mounted []string
	file    *ClusterFile
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, root: resolve(t.TempDir())}
	m.file = &ClusterFile{m.path("cluster"), mounts{m.device, m.path("fstab")}}
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.root, name) }

// device numbers the file systems by the count of mount points above them.
func (m *machine) device(path string) (id uint64, exists bool) {
	for _, point := range m.mounted {
		if within(path, m.path(point)) {
			id++
		}
	}
	return id, true
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// wantMissing checks dir with the given mounts. point is the mount point that must be missed, or "".
func (m *machine) wantMissing(point, dir string, mounted ...string) {
	m.t.Helper()
	m.mounted = slices.Clone(mounted)
	_, err := m.file.Check(m.path(dir))
	missed := errors.Is(err, ownership.ErrRejected) && strings.Contains(err.Error(), "not mounted at "+m.path(point)+".")
	if point == "" && err != nil || point != "" && !missed {
		m.t.Errorf("%s with the mounts %v: got %v, want the missing mount point %q", dir, mounted, err, point)
	}
}

func TestClusterFileMissesAnyDisk(t *testing.T) {
	m := newMachine(t)
	m.mounted = []string{"first", "second"}
	m.must(m.file.Store("id", m.path("first/data"), m.path("second/data")))
	m.wantMissing("", "first/data", "first")
	m.wantMissing("second", "second/data", "first")
	m.wantMissing("", "second/data", "first", "second")

	m.mounted = []string{"first"}
	m.must(m.file.Store("id", m.path("first/data")))
	m.wantMissing("second", "second/data", "first")
}

func TestClusterFileMissesTheFormerMount(t *testing.T) {
	for _, point := range []string{"my disk", "my disk/data"} {
		m := newMachine(t)
		m.wantMissing("", "my disk/data")
		m.mounted = []string{point}
		m.must(m.file.Store("id", m.path("my disk/data")))
		m.wantMissing("", "my disk/data", point)
		m.wantMissing("", "my disk/data", "my disk/data")
		m.wantMissing(point, "my disk/data")
		m.wantMissing(point, "my disk/data/new")
		m.wantMissing("", "my disk2/data")

		m.must(os.MkdirAll(m.path(point), 0o755))
		if err := os.Symlink(m.path(point), m.path("link")); err == nil { // Windows may not allow it
			m.wantMissing(point, "link/data")
			m.wantMissing("", "link/data", point)
		}
	}
}

func TestClusterFileMissesAMountOfFstab(t *testing.T) {
	m := newMachine(t)
	fstab := "# /dev/a ROOT/old ext4\n/dev/b ROOT/a\\040b xfs nofail 0 2\n/srv ROOT/bound none ro,bind\n/swap none swap sw\n"
	m.must(os.WriteFile(m.path("fstab"), []byte(strings.ReplaceAll(fstab, "ROOT", m.root)), 0o644))
	m.wantMissing("a b", "a b/data")
	m.wantMissing("", "a b/data", "a b")
	m.wantMissing("", "old/data")
	m.wantMissing("", "bound/data")

	m.must(os.MkdirAll(m.path("a b/data"), 0o755))
	m.must(os.WriteFile(m.path("a b/data/meta.properties"), nil, 0o644))
	m.wantMissing("", "a b/data")
}

func TestClusterFileShowsAFormerRun(t *testing.T) {
	m := newMachine(t)
	want := func(exists bool, id string) {
		t.Helper()
		former, err := m.file.Check(m.path("data"))
		m.must(err)
		if (former != nil) != exists || exists && former.ClusterID != id {
			t.Errorf("got %+v, want the cluster %q: %t", former, id, exists)
		}
	}
	want(false, "")
	for _, text := range []string{"", `cluster.id=\u12`} {
		m.must(os.WriteFile(m.path("cluster"), []byte(text), 0o644))
		want(true, "")
	}
	m.must(m.file.Store(" a=é", m.path("data")))
	want(true, " a=é")
}
