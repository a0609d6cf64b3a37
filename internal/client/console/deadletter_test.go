package console

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func javaTrace(frames int) string {
	return "a.Outer: failed\nCaused by: a.Middle\n" + strings.Repeat("\tat a.Größe.run(Größe.java:1)\n", frames) + "Caused by: a.Inner: root\n\t... 9 more\n"
}

// recordWith produces a record with pairs of header name and value to the topic dlt, and returns the URL of its page.
func (f *fixture) recordWith(value string, headers ...string) string {
	r := &kgo.Record{Topic: "dlt", Value: []byte(value)}
	for pair := range slices.Chunk(headers, 2) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: pair[0], Value: []byte(pair[1])})
	}
	f.produce(r)
	return fmt.Sprint("record?topic=dlt&partition=0&offset=", r.Offset)
}

func TestDeadLetters(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("dlt", 1)
		trace := javaTrace(1000)
		spring := f.page(f.recordWith("v", "kafka_dlt-exception-stacktrace", trace, "kafka_dlt-original-topic", "orders",
			"kafka_dlt-original-partition", "\x00\x00\x00\x02", "kafka_dlt-original-offset", "\x00\x00\x00\x00\x00\x00\x30\x39",
			"retry_topic-backoff-timestamp", "\x01\xa2\xd1\x21\x52\x55", "x-original-timestamp", strings.Repeat("\xff", 8), "other", "\x00\x00\x00\x02"))
		spring.shows("Cause a.Inner: root", "orders-2@12345", "integer 1798804951637 2027-01-01 12:02:31.637 UTC", "integer -1 other bytes 00 00 00 02").hides("Shortened")
		if !strings.Contains(spring.body, trace) {
			f.Error("the page lacks the whole stack trace with its line breaks")
		}
		f.page(f.recordWith("v", "__connect.errors.topic", "orders", "__connect.errors.partition", "1", "__connect.errors.offset", "7",
			"__connect.errors.exception.stacktrace", "a.Only: <b>\r\n\tat a.B", "x-original-offset", "1234")).shows("Cause a.Only: <b> The headers name orders-1@7", "x-original-offset 1234")
		f.createTopic("orders", 2)
		for _, prefix := range []string{"__streams.errors.", "__dlq.errors."} {
			page := f.recordWith("v", prefix+"topic", "orders", prefix+"partition", "1", prefix+"offset", "7")
			f.page(page).shows("The headers name orders-1@7")
			f.post("replay"+strings.TrimPrefix(page, "record"), changeFields("error-headers", "remove")).shows("orders-1", "without 3 error headers")
		}
		f.page(f.recordWith("v", "x-original-topic", "a b", "x-original-partition", "1", "x-original-offset", "1")).hides("original record", "Cause")

		const field = `headers["kafka_dlt-original-offset"]`
		for _, query := range []url.Values{{"q": {"offset=12345"}}, {"filter": {field + " == 12345"}}, {"filter": {field + " + 1 > 12345"}}, {"filter": {field + ` endsWith "09"`}}} {
			query.Set("columns", field)
			f.page("messages?topic=dlt&"+query.Encode()).shows("1 match in 5 records", "null 12345 v", "Shortened here. Open the record a.Inner: root")
		}
	})
}

func TestLargeRecordsKeepTheirEnds(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("dlt", 1)
		huge, small := javaTrace(6000), javaTrace(200)
		at := f.recordWith(huge, "a", huge, "b", small, "c", "\xac\xed\x00\x05"+huge)
		r := f.page(at).shows("0000 ac ed 00 05").hides(`\x`)
		if len(r.body) > 160<<10 || !strings.Contains(r.body, small) || strings.Count(r.body, "a.Inner: root") != 3 {
			f.Errorf("the page of %d bytes is too large, or lacks the small header or a cause", len(r.body))
		}
		f.viewsEqual(f.page(messageLink(r.body, `href="([^"]*)">Shortened here. Download header`)).body, huge)
		for _, raw := range []string{"header-3", "header--1", "header-", "0"} {
			f.get(at + "&raw=" + raw).hasStatus(http.StatusBadRequest).shows(raw)
		}

		r = f.page(f.recordWith("v", append(slices.Repeat([]string{"h", "x"}, 300), "last", small)...)).shows("101 more headers", "a.Inner: root")
		f.viewsEqual(f.page(messageLink(r.body, `href="([^"]*)">Download header`)).body, small)

		f.page(f.recordWith(fmt.Sprintf(`{"trace":%q,"next":7}`, huge))).shows("Shortened", "a.Inner: root", `"next" : 7 }`)
		f.page(f.recordWith("[" + strings.Repeat("1,", 10_000) + "77]")).shows("77 ]").hides("Shortened")
	})
}

func TestJSONStringsBreakAtLineFeeds(t *testing.T) {
	got, _ := indentJSON([]byte(`"a\n\tC:\\new\n"`), permalinkLimits.value)
	if want := []valuePiece{{"j-string j-break", `"a\n`}, {"j-string", `\tC:\\new\n"`}}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
