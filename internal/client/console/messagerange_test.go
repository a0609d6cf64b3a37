package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The first record comes from a clock that is ahead, and the last one from a clock that is behind.
func TestTimeRangeWithUnorderedTimestamps(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("t", 1)
		begin := time.Now().Add(-2 * time.Hour)
		for _, minute := range []time.Duration{40, 1, 2, 3, -5} {
			f.produce(&kgo.Record{Topic: "t", Timestamp: begin.Add(minute * time.Minute)})
		}
		const query = "?topic=t&from=120m&to=90m"
		f.page("messages" + query).shows("Complete 3 records")
		f.page("messages" + query + "&order=newest").shows("Complete 3 records")
		f.page("messages" + query + "&timestamps=ordered").shows("0 records")
		if body := f.get("download" + query).body; strings.Count(body, "\n") != 3 {
			f.Errorf("the download has not 3 records:\n%s", body)
		}

		many := make([]*kgo.Record, 10_001)
		for i := range many {
			many[i] = &kgo.Record{Topic: "t"}
		}
		f.produce(many...)
		f.page("messages"+query).shows("Not complete", "if timestamps are out of order", "Continue")
		if body := f.get("download" + query).body; strings.Count(body, "\n") != 3 {
			f.Errorf("the download from a long log has not 3 records:\n%s", body)
		}
	})
}

func TestImplausiblePositions(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("t", 1)
		f.produce(&kgo.Record{Topic: "t"})
		f.changeCommit("g", "t", 0)
		f.page("messages?topic=t&from=99").shows("offset 99 is past the end of t-0")
		f.page("messages?topic=t&from=2200-01-01").shows("is in the future")
		millis := fmt.Sprint(time.Now().UnixMilli())
		for _, target := range []string{"messages?topic=t&from=", "messages?topic=t&to=", "download?topic=t&from="} {
			f.get(target + millis).hasStatus(http.StatusBadRequest).shows("@" + millis)
		}
		f.changeRejects("reset-offsets?id=g", "value", "@"+millis, "to", "offset", "value", millis)
		f.changeRejects("reset-offsets?id=g", "value", "because @ takes milliseconds", "to", "time", "value", "@"+millis+"000")
	})
}
