package create_test

import (
	"cmp"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

var days = flag.Int("days", 0, "length of TestHourlyBackupsNeedNoOperator; the default depends on LONG")

// The broker runs for a few seconds of each hour, because an idle year would take too long.
func TestHourlyBackupsNeedNoOperator(t *testing.T) {
	run(t, 1, func(f *fixture) {
		f.createTopic("events", 1, "retention.ms=-1")
		f.createTopic("expiring", 1, "retention.ms=86400000", "segment.ms=21600000")
		f.createTopic("table", 1, "cleanup.policy=compact", "segment.ms=21600000")
		var events []string
		for hour := range 24 * cmp.Or(*days, testsize.Of(3, 9)) {
			events = append(events, fmt.Sprint(hour, "=x"))
			f.produce("events", events[hour])
			f.produce("expiring", events[hour])
			f.produce("table", events[hour], fmt.Sprint(hour-10))
			must(0, f.admin.CommitAllOffsets(f.Context(), fmt.Sprint("group", hour/100), kadm.Offsets{"events": {0: {Topic: "events", At: int64(hour)}}}))
			switch hour % 48 {
			case 0:
				f.createTopic("scratch", 1)
				f.produce("scratch", "a=1")
			case 5:
				must(f.admin.DeleteTopic(f.Context(), "scratch"))
			}
			f.mustBackUp()
			p := must(f.repo.Prune(f.Context(), archive.Policy{Keep: 3, KeepDaily: 7, KeepWeekly: 4, KeepMonthly: 12}, false))
			if objects := len(f.store.Keys("data/")); len(p.Held) > 0 || len(p.Kept) > 26 || objects > 30*len(p.Kept) {
				t.Fatalf("hour %d: %d objects are left after the prune %+v", hour, objects, p)
			}
			f.Node(1).Stop()
			f.client.Close()
			time.Sleep(time.Hour)
			f.Node(1).Start()
			f.client = f.connect(kgo.DisableIdempotentWrite())
			f.admin = kadm.NewClient(f.client)
		}
		f.want("events", events...)
		if expiring, table := len(f.committed("expiring")), len(f.committed("table")); expiring > 48 || table > 200 {
			t.Errorf("the last backup has %d expiring records and %d compacted ones", expiring, table)
		}
		if v := must(f.repo.Verify(f.Context(), "", func(int, int64) {})); len(v.Problems) > 0 {
			t.Errorf("got the problems %v", v.Problems)
		}
	})
}
