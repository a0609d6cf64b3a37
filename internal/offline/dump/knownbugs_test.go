package dump

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/offline/check"
	"github.com/gregor-kafka/gregor/internal/testkit/offlinetest"
)

// The directory of a running or crashed broker is read without a lock or a write. Its indexes are not reported as
// corrupt just because they end in zeros or lag behind the log.
func TestKAFKA5104(t *testing.T) {
	for _, set := range []string{"kafka-4.4.0-crash", "kafka-4.4.0-kraft"} {
		fsys, _ := offlinetest.Unpack(t, set) // fails on any write
		r, err := check.Dirs(t.Context(), []string{"data"}, check.Options{FS: fsys})
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range r.Findings {
			if f.Severity == check.Damage {
				t.Errorf("%s: %v", set, f)
			}
		}
		for _, name := range []string{"00000000000000000000.index", "00000000000000000000.timeindex"} {
			dump(t, fsys, Options{IndexSanityCheck: true}, "data/codec-gzip-0/"+name)
		}
	}
}
