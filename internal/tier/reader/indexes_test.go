package reader

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// An entry that is in order, but points past the first batch with its timestamp, must not hide records.
func TestTimeEntryIsCheckedAgainstBatch(t *testing.T) {
	run(t, remote.Options{Layout: remote.Local}, func(f *fixture) {
		s := f.tier("@10 @20 @30 @40 | @50")[0]
		entry := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, 20), 3)
		f.store.Set(f.storage.IndexObject(&s, remote.TimeIndex), entry)
		f.wantLookup(25, 2)
	})
}

// The segment's indexes have several pages each.
func TestPagedIndexes(t *testing.T) {
	const rounds = 4200
	var script strings.Builder
	for i := range rounds {
		fmt.Fprintf(&script, "@%d t7 a7 %s ", 10*(i+1), strings.Repeat("x", 4100))
	}
	for _, layout := range []remote.Layout{remote.Aiven, remote.Local} {
		run(t, remote.Options{Layout: layout}, func(f *fixture) {
			f.tier(script.String() + "|")
			for _, i := range []int64{rounds - 1, 4096, 2730, 1} {
				f.wantLookup(10*(i+1), 4*i)
				f.wantLookup(10*(i+1)-1, 4*i)
			}
			got, err := f.consume(4*3000, 1<<20, committed)
			f.must(err)
			if strings.Contains(got, "t7") || strings.Count(got, "@") != rounds-3000 || len(f.Corruptions()) > 0 {
				f.Errorf("got %d aborted and %d other records, and %v", strings.Count(got, "t7"), strings.Count(got, "@"), f.Corruptions())
			}
		})
	}
}
