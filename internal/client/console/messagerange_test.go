package console

import (
	"fmt"
	"net/http"
	"slices"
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
		f.page("messages" + query).shows("Complete 3 records").hides("Continue")
		if body := f.get("download" + query).body; strings.Count(body, "\n") != 3 {
			f.Errorf("the download from a long log has not 3 records:\n%s", body)
		}
	})
}

func TestTimeRangeNearStartOfLongLog(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		begin := time.Now().Add(-2 * time.Hour)
		list := make([]*kgo.Record, 60_000)
		for i := range list {
			at := begin.Add(time.Duration(i) * 100 * time.Millisecond)
			list[i] = &kgo.Record{Topic: "orders", Partition: int32(i % 3), Key: fmt.Appendf(nil, "order-%04d", i), Timestamp: at}
		}
		f.produce(list...)
		query := fmt.Sprintf("messages?topic=orders&from=@%d&to=@%d", list[100].Timestamp.UnixMilli(), list[130].Timestamp.UnixMilli())
		for _, more := range []string{"", "&wait=true", "&limit=30"} {
			f.wantOrders(messageKeys(f.page(query+more).shows("Complete 30 records").hides("Continue").body), 100, 129, 1)
		}
		var result struct{ Complete bool }
		f.json(query, &result)
		if !result.Complete {
			f.Error("the JSON form is not complete")
		}

		f.produce(&kgo.Record{Topic: "orders", Key: []byte("order-0130"), Timestamp: list[110].Timestamp})
		f.wantOrders(messageKeys(f.page(query).shows("Complete 31 records").body), 100, 130, 1)
		full := f.page(query + "&limit=30").shows("More to read")
		f.wantOrders(messageKeys(f.page(messageLink(full.body, `href="([^"]*)" rel="next"`)).shows("Complete 31 records").body), 130, 130, 1)
	})
}

func TestBrowseDroppedRecordsWithUnorderedTimestamps(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 9)
		stream := messageLink(f.page("tail?topic=orders").body, messageEventsURL)
		list := make([]*kgo.Record, 1000+tailBurst)
		for i := range list {
			at := time.Now().Add(-time.Duration(i*7919%1009) * time.Second)
			list[i] = &kgo.Record{Topic: "orders", Partition: int32(i % 3), Key: fmt.Appendf(nil, "order-%04d", 9+i), Timestamp: at}
		}
		f.produce(list...)
		events := f.messageEvents(stream, "", 3*time.Second)
		all, _ := joinMessageEvents(events)
		all.shows("1,000 records dropped")
		f.produceOrders(2000, 2009)

		keys := tailKeys(events)
		first := f.page(messageLink(all.body, `href="([^"]*)">Browse them`) + "&limit=500")
		second := f.page(messageLink(first.body, `href="([^"]*)" rel="next"`)).shows("Complete 1,000 records")
		keys = slices.Concat(keys, messageKeys(first.body), messageKeys(second.body))
		slices.Sort(keys)
		f.wantOrders(keys, 9, 8+len(list), 1)
		if body := f.page(messageLink(second.body, `href="([^"]*)">Download JSON lines`)).body; strings.Count(body, "\n") != 1000 {
			f.Errorf("the download has %d lines, want 1000", strings.Count(body, "\n"))
		}

		f.deleteOrders(0, 5)
		f.page("messages?topic=orders&offsets=0@3-9").shows("Not complete 5 records", "offsets 3 to 4 of partition 0 are deleted")
		for offsets, want := range map[string]string{"0@9-3": "such as 0@100-199", "0@1-1+0@5-5": "twice", "0@1-1&from=1": "clear either"} {
			f.get("messages?topic=orders&offsets=" + offsets).hasStatus(http.StatusBadRequest).shows(want)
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
