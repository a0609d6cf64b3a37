package readonly

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
	"github.com/gregor-kafka/gregor/vfs"
)

// Only the list of sealed segments shows that the segment with the offsets 48 and 49 has existed.
func TestVanishedSegment(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(unpack(t, oneNode), "data")
	l, err := commitlog.Open(commitlog.Options{
		FS:        vfs.OS,
		Dir:       filepath.Join(dir, "headers-0"),
		Partition: topic.Partition{Topic: "headers"},
		Config:    commitlog.DefaultConfig(),
		Clean:     true,
	})
	must(t, err)
	for range 2 {
		must(t, l.Roll())
		_, err := l.AppendAsLeader(offlinetest.Batch(0, 0, record.BuilderOptions{}), l.LatestEpoch(), commitlog.AppendOptions{})
		must(t, err)
	}
	must(t, l.Close())
	files, err := filepath.Glob(filepath.Join(dir, "headers-0", "00000000000000000048.*"))
	must(t, err)
	for _, path := range files {
		must(t, os.Remove(path))
	}
	serve(t, dir).wantWarning("offsets 48-49 of headers-0")
}
