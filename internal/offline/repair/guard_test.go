package repair

import (
	"errors"
	"os"
	"testing"

	"github.com/gregor-kafka/gregor/vfs"
)

func TestGuardSetsOverwrittenBytesAside(t *testing.T) {
	const path = "/00000000000000000000.log"
	g := &guard{FS: vfs.NewMem(), ctx: t.Context()}
	if err := vfs.WriteFileAtomic(g, path, []byte("abcdef")); err != nil {
		t.Fatal(err)
	}
	var asides []string
	g.onAside = func(_, aside string, _ int64) { asides = append(asides, aside) }
	f, err := g.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, overwriteErr := f.WriteAt([]byte("XYZ"), 4)
	_, appendErr := f.WriteAt([]byte("more"), 7)
	if err := errors.Join(overwriteErr, appendErr, f.Close()); err != nil || len(asides) != 1 {
		t.Fatalf("set aside %v: %v", asides, err)
	}
	for name, want := range map[string]string{path: "abcdXYZmore", asides[0]: "ef"} {
		if got, err := vfs.ReadFile(g, name, 100); err != nil || string(got) != want {
			t.Errorf("%s has %q, %v; want %q", name, got, err, want)
		}
	}
}
