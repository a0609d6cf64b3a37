package create

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// Months of hourly backups, each with the same number of new bytes.
func TestMergesBoundObjectsAndWrites(t *testing.T) {
	for _, size := range []int64{70, 5000, 200_000, 3 << 20} {
		var objects []archive.Object
		var total, written int64
		for n := range testsize.Of(60, 365) * 24 {
			for _, run := range mergeable(objects) {
				merged := archive.Object{Key: fmt.Sprint(n, run)}
				for _, o := range objects[run[0]:run[1]] {
					merged.Size += o.Size
				}
				objects, written = slices.Replace(objects, run[0], run[1], merged), written+merged.Size
			}
			objects, total = append(objects, archive.Object{Key: fmt.Sprint(n), Size: size}), total+size
			if int64(len(objects)) > 25+total>>20 || written > 6*total+int64(n)*smallObject/mergedMin {
				t.Fatalf("after %d backups of %d bytes: %d objects, and %d bytes were rewritten", n+1, size, len(objects), written)
			}
		}
	}
}

// Compaction has removed an overwritten value.
func TestCompactedLogIsRenewedByAge(t *testing.T) {
	for age, want := range map[time.Duration]string{renewalAge - time.Hour: "0..2: (0-0) (1-1)", renewalAge: "0..2: 1-1", -2 * renewalAge: "0..2: 1-1"} {
		p := copied(t, "ab")
		p.compacted, p.log.Renewed = true, time.Now().Add(-age)
		wantPrinted(t, newFetcher(t, leaderOf(".b")).renew(t.Context(), p, 2), "<nil>")
		wantPrinted(t, layout(p), want)
	}
}

func TestDeletedRecordsLeaveALargeObjectByAge(t *testing.T) {
	kept := strings.Repeat("x", 1999)
	for age, want := range map[time.Duration]string{time.Hour: "1..2000: 0-1999", renewalAge: "1..2000: 1-1999"} {
		p, f := copied(t, ""), newFetcher(t, leaderOf("x"+kept))
		wantPrinted(t, f.renew(t.Context(), p, 2000), "<nil>")
		f.leaders[0], p.log.Renewed = leaderOf("-"+kept), time.Now().Add(-age)
		wantPrinted(t, f.renew(t.Context(), p, 2000), "<nil>")
		wantPrinted(t, layout(p), want)
	}
}
