package dump

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestDumpKnowsOwnFiles(t *testing.T) {
	f := func(name string, o Options, want string) {
		t.Helper()
		var out strings.Builder
		disk := vfs.NewMem()
		o.FS = disk
		offlinetest.MustWrite(t, disk, "/"+name, []byte("contents"))
		if err := Files(t.Context(), &out, []string{"/" + name}, o); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %q, %v, want %q", name, out.String(), err, want)
		}
	}
	f(checkpoint.RemoteLogSnapshot, Options{}, "8 bytes: a snapshot of the replayed")
	f(checkpoint.Restore, Options{}, "contents")
	f(checkpoint.RecoveryOrder, Options{}, security.Hidden)
	f(checkpoint.RecoveryOrder+".tmp", Options{JSON: true}, security.Hidden)
	f(checkpoint.RecoveryOrder, Options{Secrets: true}, "contents")
}
