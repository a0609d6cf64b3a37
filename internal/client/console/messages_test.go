package console

import (
	"context"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// produceOrders writes the orders from first to before end, which take turns among three partitions and get newer.
func (f *fixture) produceOrders(first, end int) {
	var list []*kgo.Record
	for i := first; i < end; i++ {
		list = append(list, &kgo.Record{Topic: "orders", Partition: int32(i % 3), Key: fmt.Appendf(nil, "order-%04d", i),
			Timestamp: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(i) * 137 * time.Millisecond),
			Headers:   []kgo.RecordHeader{{Key: "trace-id", Value: fmt.Appendf(nil, "%08x", uint32(i)*2654435761)}, {Key: "source", Value: []byte("checkout")}},
			Value: fmt.Appendf(nil, `{"n":%d,"status":%q,"total":%d.50,"customer":{"country":"DE","vip":%t},"items":[{"sku":"TEA-%d","count":2}],"coupon":null}`,
				i, []string{"paid", "open", "open", "shipped"}[i%4], i*7%300, i%5 == 0, i%9)})
	}
	f.produce(list...)
}

// deleteOrders deletes the records of a partition before an offset.
func (f *fixture) deleteOrders(partition int32, before int64) {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", Partition: partition, At: before})
	deleted, err := kadm.NewClient(f.client()).DeleteRecords(f.Context(), offsets)
	f.must(err)
	f.must(deleted.Error())
}

// messageLink returns the URL in the first match of a pattern for HTML, or "".
func messageLink(body, pattern string) string {
	if m := regexp.MustCompile(pattern).FindStringSubmatch(body); m != nil {
		return html.UnescapeString(m[1])
	}
	return ""
}

const (
	nextMessagesLink = `href="([^"]*)" rel="next"`
	messageEventsURL = `data-events="([^"]*)"`
)

// messageKeys returns the keys in the rows of a page or an event.
func messageKeys(body string) (keys []string) {
	for _, m := range regexp.MustCompile(`<td class="key"><div class="mono">([^<]*)`).FindAllStringSubmatch(body, -1) {
		keys = append(keys, m[1])
	}
	return keys
}

// wantOrders checks that keys are those of the orders from first to last, which are step apart.
func (f *fixture) wantOrders(keys []string, first, last, step int) {
	f.Helper()
	var want []string
	for i := first; i != last+step; i += step {
		want = append(want, fmt.Sprintf("order-%04d", i))
	}
	if !slices.Equal(keys, want) {
		f.Errorf("got the keys %v, want %v", keys, want)
	}
}

// A messageEvent is an event of a stream. Its body is the HTML of its patches.
type messageEvent struct {
	response
	id, name string
}

// messageEvents reads a stream for some time, or until it ends. lastID is the header that a reconnecting browser sends.
func (f *fixture) messageEvents(target, lastID string, d time.Duration) (events []messageEvent) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), d)
	defer cancel()
	request := f.request(http.MethodGet, target, nil).WithContext(ctx)
	request.Header.Set("Last-Event-ID", lastID)
	for _, m := range regexp.MustCompile(`(?:id: (.*)\n)?event: (.*)\ndata: (.*)\n\n`).FindAllStringSubmatch(f.do(request).hasStatus(http.StatusOK).body, -1) {
		e := messageEvent{response{f: f, target: target}, m[1], m[2]}
		var patches []patch
		if !strings.HasPrefix(m[3], "[") {
			m[3] = "[" + m[3] + "]"
		}
		f.must(json.Unmarshal([]byte(m[3]), &patches))
		for _, p := range patches {
			e.body += p.HTML
		}
		events = append(events, e)
	}
	return events
}

func TestMessagesBrowse(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.page("messages?topic=orders").shows("No records", "echo hello | gregor produce orders")
		f.produceOrders(0, 120)

		first := f.page("messages?topic=orders").shows("More to read 50 records", "2000-01-01 00:00:16.303 2@39 order-0119", "Older records")
		if messageLink(first.body, messageEventsURL) != "" {
			f.Error("a plain page opens an event stream")
		}
		f.produceOrders(120, 130) // newer records do not shift the pages
		second := f.page(messageLink(first.body, nextMessagesLink))
		last := f.page(messageLink(second.body, nextMessagesLink)).shows("Complete 120 records", "First page").hides("Older records")
		f.wantOrders(messageKeys(first.body+second.body+last.body), 119, 0, -1)

		f.wantOrders(messageKeys(f.page("messages?topic=orders&partition=1&from=10&to=13").body), 31, 37, 3)
		f.wantOrders(messageKeys(f.page("messages?topic=orders&order=newest&from=2000-01-01+00:00:01+UTC&to=2000-01-01T00:00:02Z").body), 14, 8, -1)
		f.wantOrders(messageKeys(f.page("messages?topic=orders&order=oldest&limit=4").shows("Newer records").body), 0, 3, 1)
		f.page("messages?topic=orders&from=9999").shows("Complete 0 records").hides("gregor produce")

		f.get("messages?topic=missing").hasStatus(http.StatusNotFound)
		for query, want := range map[string]string{
			"partition=x": `invalid partition "x"`, "partition=7": "partition 7", "from=soon": `invalid position "soon"`, "from=9&to=3": "is before its start",
			"order=up": "want newest or oldest", "isolation=x": "want read_committed or read_uncommitted", "key-format=x": `"x"`, "limit=501": "from 1 to 500",
			"cursor=1.2": "invalid cursor", "cursor=0.0.0.0.0.AAAA": "start a new search",
		} {
			if r := f.get("messages?topic=orders&" + query).shows(want); r.status != http.StatusBadRequest && r.status != http.StatusNotFound {
				f.Errorf("%s: status %d", query, r.status)
			}
		}
	})
}

func TestMessagesReadCommitted(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 1)
		c := f.client(kgo.TransactionalID("t"))
		for _, key := range []string{"committed", "aborted", "pending"} {
			f.must(c.BeginTransaction())
			f.must(c.ProduceSync(f.Context(), &kgo.Record{Topic: "orders", Key: []byte(key)}).FirstErr())
			if key != "pending" {
				f.must(c.EndTransaction(f.Context(), key == "committed"))
			}
		}
		time.Sleep(time.Second)
		const all, hidden = "topic=orders&isolation=read_uncommitted", "open transaction hides the last 1 offset"
		f.page("messages?"+all).shows("0@0 committed null", "0@2 aborted aborted", "0@4 pending unresolved", "Complete")
		f.page("messages?topic=orders").shows("0@0 committed", hidden, "Not complete").hides("0@2", "0@4")
		f.page("record?topic=orders&partition=0&offset=2").shows("The transaction of this record is aborted")
		f.page("record?topic=orders&partition=0&offset=0").hides("The transaction of this record")
		for target, want := range map[string]string{
			"download?topic=orders":      `^\{[^\n]*"offset":0,"timestamp"[^\n]*\n\{"incomplete":true,"error":"an ` + hidden + `"\}\n$`,
			"download?" + all:            `(?s)"offset":4,"transaction":"unresolved".*"offset":2,"transaction":"aborted".*"offset":0,"timestamp"`,
			"download?format=csv&" + all: `^topic,.*,transaction\r\n.*,unresolved\r\n.*,aborted\r\n.*,\r\n$`,
		} {
			if got := f.get(target).body; !regexp.MustCompile(want).MatchString(got) {
				f.Errorf("%s: got %q, want %s", target, got, want)
			}
		}

		// The markers leave offsets without a record.
		const at = "record?topic=orders&partition=0&offset="
		for from, to := range map[string]string{"0&go=next": "2", "4&go=previous": "2", "1&go=previous": "0", "99&go=previous": "4"} {
			if got := f.get(at + from).hasStatus(http.StatusSeeOther).header.Get("Location"); got != at+to {
				f.Errorf("%s leads to %s, want offset %s", from, got, to)
			}
		}
		f.page(at+"4&go=next").shows("Partition 0 has no next record", "pending", "in a transaction")
		f.get(at+"1").hasStatus(http.StatusNotFound).shows("transaction marker", "Previous", "Explain this offset")
	})
}

func TestMessagesSearch(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 120)
		f.wantOrders(messageKeys(f.page("messages?topic=orders&q=shipped").shows("Complete 30 matches in 120 records").body), 119, 3, -4)
		f.page("messages?topic=orders&q=nothing").shows("Complete 0 matches in 120 records").hides("gregor produce")
		f.wantOrders(messageKeys(f.page("messages?topic=orders&q=paid&filter="+url.QueryEscape("value.n < 10")).body), 8, 0, -4)

		invalid := f.get("messages?topic=orders&q=kept&filter=" + url.QueryEscape(`value.n == "<b>" &&`)).hasStatus(http.StatusBadRequest)
		for _, want := range []string{`value="kept"`, `value="value.n == &#34;&lt;b&gt;&#34; &amp;&amp;"`, `aria-describedby="invalid-filter"`, `id="invalid-filter"`} {
			if !strings.Contains(invalid.body, want) {
				f.Errorf("the form of an invalid expression lacks %s", want)
			}
		}

		examples := regexp.MustCompile(`<dt><code>([^<]*)</code></dt>`).FindAllStringSubmatch(invalid.body, -1)
		if len(examples) == 0 {
			f.Error("the page has no examples")
		}
		for _, m := range examples {
			f.page("messages?topic=orders&limit=500&filter=" + url.QueryEscape(html.UnescapeString(m[1]))).shows("Complete")
		}
	})
}

// The last page of a search says that it is not complete if an earlier page has missed something.
func TestMessagesIncomplete(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 120)
		f.produce(&kgo.Record{Topic: "orders", Key: []byte("odd"), Value: []byte(`{"n":"text"}`), Timestamp: time.Now().Add(time.Hour)})
		failing := "topic=orders&filter=" + url.QueryEscape("value.n + 1 > 60")
		first := f.page("messages?"+failing).shows("Not complete", "1 record not evaluated", "partition 0 offset 40", "Continue")
		f.page(messageLink(first.body, nextMessagesLink)).shows("Not complete 60 matches in 121 records", "1 record not evaluated").hides("Continue")
		var report searchReport
		f.json("messages?limit=100&"+failing, &report)
		if report.Complete || report.Stopped != "failures" || report.Failed != 1 || report.Cursor != "" {
			f.Errorf("got %+v", report)
		}

		first = f.page("messages?topic=orders&order=oldest")
		f.deleteOrders(1, 20)
		second := f.page(messageLink(first.body, nextMessagesLink)).shows("offsets 17 to 19 of partition 1 are deleted")
		f.page(messageLink(second.body, nextMessagesLink)).shows("Not complete 118 records", "3 offsets skipped")
	})
}

// A search lists the other partitions' records while a leader is down, and reads the rest when it is back.
func TestMessagesUnavailablePartition(t *testing.T) {
	withConsole(t, 3, "", func(f *fixture) {
		_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: 3, ReplicationFactor: 1}, "orders")
		f.must(err)
		f.produceOrders(0, 30)
		topics, err := f.admin.DescribeTopics(f.Context(), "orders")
		f.must(err)
		leader := f.cluster.Node(int(topics[0].Partitions[2].Leader))
		leader.Kill()
		time.Sleep(time.Minute)
		first := f.page("messages?topic=orders").shows("Not complete 20 records", "partition 2 is unavailable", "Only unavailable partitions are left", "Continue")
		leader.Start()
		time.Sleep(time.Minute)
		f.wantOrders(messageKeys(f.page(messageLink(first.body, nextMessagesLink)).shows("Complete 30 records").body), 29, 2, -3)
	})
}
