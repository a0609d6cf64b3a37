package readonly

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/offline/dump"
	"github.com/gregor-kafka/gregor/internal/offline/repair"
	"github.com/gregor-kafka/gregor/vfs"
)

// After a power loss, only the journal has the records. Every tool shows them, and only a repair changes the disk.
func TestOfflineToolsSeeTheJournal(t *testing.T) {
	const segment, journal = "/data/t-0/00000000000000000000.log", "/data/gregor-journal"
	live := vfs.NewMem()
	b, err := gregor.Start(t.Context(), gregor.Options{FS: live, DataDir: "/data", Listen: "127.0.0.1:0"})
	must(t, err)
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	must(t, err)
	for _, value := range []string{"first", "second"} {
		must(t, client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
	}
	disk := live.CrashClone(nil)
	client.Close()
	must(t, b.Close(context.Background()))
	must(t, vfs.WriteFileAtomic(disk, segment, nil)) // a background flush may have been early
	inFile := func(path string) bool {
		stored, err := vfs.ReadFile(disk, path, 1<<20)
		must(t, err)
		return strings.Contains(string(stored), "second")
	}

	report, err := check.Dirs(t.Context(), []string{"/data"}, check.Options{FS: disk})
	must(t, err)
	namesJournal := func(f check.Finding) bool { return strings.HasSuffix(f.File, "gregor-journal") }
	if report.Damaged() > 0 || !slices.ContainsFunc(report.Findings, namesJournal) {
		t.Errorf("the records of the journal are not seen by check: %v", report.Findings)
	}
	for _, path := range []string{"/data", "/data/t-0", segment} {
		var out strings.Builder
		must(t, dump.Files(t.Context(), &out, []string{path}, dump.Options{FS: disk, PrintDataLog: true}))
		if !strings.Contains(out.String(), "second") {
			t.Errorf("the records of the journal are not seen by a dump of %s", path)
		}
	}
	t.Run("read-only broker", func(t *testing.T) {
		o := options(t, []string{"/data"}, asOwner...)
		o.FS = disk
		must(t, vfs.MkdirAll(disk, o.TempDir, 0o755))
		if got := start(t, o).offsetsOf("t", 0); !slices.Equal(got, []int64{0, 1}) {
			t.Errorf("the records of the journal are not seen by the broker: got the offsets %v", got)
		}
	})
	r, err := repair.New(t.Context(), []string{"/data"}, repair.Options{FS: disk})
	must(t, err)
	defer r.Close()
	if !inFile(journal) || inFile(segment) {
		t.Fatal("a tool that only reads has changed the disk")
	}
	_, err = r.Execute(t.Context())
	must(t, err)
	if inFile(journal) || !inFile(segment) {
		t.Error("the records of the journal are not seen by repair")
	}
}
