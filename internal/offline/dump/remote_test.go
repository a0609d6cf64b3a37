package dump

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestRemote(t *testing.T) {
	const stem = "txn-a0ouZDU6R0mihwvSxMjQHQ/0/00000000000000000025-4k29sd4xRNq6_f6WpS9zQA"
	fsys := vfs.NewMem()
	golden.UnpackIf(t, fsys, "/g", golden.AivenSet, func(name string) bool { return strings.Contains(name, "/txn-a") })
	read := func(name string) []byte {
		data, err := vfs.ReadFile(fsys, name, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	f := func(bucket, arg string, o Options, wantErr error, want ...string) string {
		t.Helper()
		storage, err := remote.New(objectstore.NewFolder(fsys, "/g/"+bucket), remote.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer storage.Close()
		var out bytes.Buffer
		if err := Remote(t.Context(), &out, storage, []string{arg}, o); !errors.Is(err, wantErr) {
			t.Errorf("%s: error %v, want %v", arg, err, wantErr)
		}
		for _, text := range want {
			if !strings.Contains(out.String(), text) {
				t.Errorf("%s: no %q in\n%s", arg, text, &out)
			}
		}
		return out.String()
	}

	// The batches are printed as those of a local file.
	const local = "/g/plain/00000000000000000025.log"
	offlinetest.MustWrite(t, fsys, local, read("/g/plain/"+stem+".log"))
	var want bytes.Buffer
	if err := Files(t.Context(), &want, []string{local}, Options{FS: fsys, PrintDataLog: true}); err != nil {
		t.Fatal(err)
	}
	f("zstd", stem+".log", Options{PrintDataLog: true}, nil, "endOffset: 51", "compressed: true", strings.Replace(want.String(), local, stem+".log", 1))
	if out := f("zstd", stem+".indexes", Options{}, nil, stem+".indexes (00000000000000000025.txnindex)", "lastStableOffset"); strings.Contains(out, "baseOffset") {
		t.Errorf("the key of the indexes prints the log:\n%s", out)
	}
	records := f("zstd", "txn:0", Options{JSON: true}, nil, `{"topic":"txn","partition":0,"offset":0,`, `"offset":25,`)

	// A second copy of a segment adds no records.
	second := strings.NewReplacer("4k29", "4k30")
	for _, suffix := range []string{".log", ".indexes", ".rsm-manifest"} {
		offlinetest.MustWrite(t, fsys, "/g/plain/"+second.Replace(stem)+suffix, []byte(second.Replace(string(read("/g/plain/"+stem+suffix)))))
	}
	if got := f("plain", "txn", Options{JSON: true}, nil); got != records {
		t.Errorf("got %d bytes of records, want %d", len(got), len(records))
	}

	logtest.Flip(t, fsys, "/g/zstd/"+stem+".log", 0)
	f("zstd", "txn-0", Options{}, ErrDamaged, "Damage: remote object "+stem+".log", "lastOffset: 51", "baseOffset: 52")
	f("encrypted", "txn", Options{}, remote.ErrNoKey)
}
