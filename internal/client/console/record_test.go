package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

func TestRecordPage(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 9)
		const binary = "\x08\x96\x01\x12\x07testing\x1a\xff\xfe<script>\x00\x01\x02"
		f.produce(&kgo.Record{Topic: "orders", Value: []byte(binary)}, &kgo.Record{Topic: "orders", Key: []byte{}})
		const at = "record?topic=orders&partition=0&offset="
		r := f.page(at+"1").shows("orders-0@1", "2000-01-01 00:00:00.411 UTC", "order-0003", "source checkout", `"total" : 21.50`, "Replay")
		for _, want := range []string{`href="explain?topic=orders&amp;partition=0&amp;offset=1"`, "{\n  <span class=\"j-name\">&#34;n&#34;</span>: <span class=\"j-literal\">3</span>,\n"} {
			if !strings.Contains(r.body, want) {
				f.Errorf("the page lacks %q", want)
			}
		}
		r = f.page(at+"3&value-format=json").shows("Not decoded:", "0000 08 96 01 12 07 74 65 73 74 69 6e 67 1a ff fe 3c .....testing...<").hides("Download key")
		if next := messageLink(r.body, nextMessagesLink); !strings.Contains(next, "value-format=json") {
			f.Errorf("%s loses the format", next)
		}
		raw := f.page(messageLink(r.body, `href="([^"]*)">Download value`))
		if raw.body != binary || raw.header.Get("Content-Type") != "application/octet-stream" || raw.header.Get("Content-Disposition") != `attachment; filename="orders-0-3-value.bin"` {
			f.Errorf("got %q with %v", raw.body, raw.header)
		}
		f.page(at+"4").shows("Key text · 0 bytes empty", "Value null")
		f.page("messages?topic=orders&value-format=json").shows("not decoded 08 96 01")
		f.get(at + "3&raw=key").hasStatus(http.StatusNotFound)
		f.get(at + "3&raw=x").hasStatus(http.StatusBadRequest)
		f.get(at + "5&format=json").hasStatus(http.StatusNotFound)
		f.open(func(o *Options) { o.Changes = false })
		f.page(at + "1").hides("Replay")
	})
}

func TestMessagesExactNumbers(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("numbers", 1)
		for i, n := range []string{"9007199254740991", "9007199254740992", "9007199254740993", "-9007199254740993", "9223372036854775807", "9223372036854775808",
			"-9223372036854775808", "-9223372036854775809", "18446744073709551615", "18446744073709551616", "18446744073709551617", "0.10000000000000000001", "1e400"} {
			f.produce(&kgo.Record{Topic: "numbers", Key: []byte(n), Value: []byte(`{"n": ` + n + `}`)})
			one, query := fmt.Sprint("record?topic=numbers&partition=0&offset=", i), fmt.Sprint("topic=numbers&from=", i)
			f.page("messages?"+query).shows(" "+n+` {"n":`+n+"}", `"n" : `+n+" }")
			f.page(one).shows(" "+n+" Value", `"n" : `+n+" }")
			for _, target := range []string{one + "&format=json", "messages?format=json&" + query, "download?" + query} {
				if body := f.page(target).body; !strings.Contains(body, `"value":{"n":`+n+`}`) || strings.Count(body, n) != 2 {
					f.Errorf("%s changes %s: %s", target, n, body)
				}
			}
			if row := f.downloadCSV(query)[0]; row[4] != n || row[6] != `{"n": `+n+`}` {
				f.Errorf("CSV changes %s: %q", n, row)
			}
			time.Sleep(2 * time.Second) // for the rate limit
		}
	})
}

func TestMessagesUntrustedData(t *testing.T) {
	nested := func(depth int, inner string) string {
		return strings.Repeat("[", depth) + inner + strings.Repeat("]", depth)
	}
	withConsole(t, 1, "", func(f *fixture) {
		c := f.client(kgo.ProducerBatchMaxBytes(16<<20), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for name, data := range map[string]string{
			"markup":      `"><script>alert(1)</script><img src=x onerror=alert(1)>{{.}}`,
			"json-markup": `{"</span><script>alert(1)</script>":"<img src=x>` + "\u202e" + `"}`,
			"formula":     ` =HYPERLINK("http://localhost/","x")`,
			"bidi":        "a\u202egnp.exe\u2066\x1b[2J\r\n\nevent: done\n",
			"invalid":     "a\xff\xc0\x00<img ",
			"deep":        nested(10_000, "1"),
			"deeper":      nested(10_001, "1"),
			"wide":        nested(99, strings.Repeat("1,", 100_000)+"1"),
			"large":       `{"a":"` + strings.Repeat("<", 10<<20) + `"}`,
		} {
			f.createTopic(name, 1, "max.message.bytes=16000000")
			stream := messageLink(f.page("tail?topic="+name).body, messageEventsURL)
			small := []byte(data[:min(len(data), 30_000)])
			record := &kgo.Record{Topic: name, Key: small, Value: []byte(data), Headers: []kgo.RecordHeader{{Key: string(small), Value: small}}}
			record.Headers = append(record.Headers, slices.Repeat([]kgo.RecordHeader{{Key: "h"}}, 1000)...)
			f.must(c.ProduceSync(f.Context(), record).FirstErr())

			one := "record?partition=0&offset=0&topic=" + name
			tail, _ := joinMessageEvents(f.messageEvents(stream, "", 2*time.Second))
			for limit, r := range map[int]response{20 << 10: tail, 30 << 10: f.page("messages?topic=" + name), 700 << 10: f.page(one)} {
				r.shows("more headers")
				_, main, _ := strings.Cut(r.body, `<td class="time">`)
				if _, after, ok := strings.Cut(r.body, "<main"); ok {
					main = after
				}
				if len(r.body) > limit || strings.Contains(main, "<script") || strings.Contains(main, "<img") || human.PrintableLines(main) != main {
					f.Errorf("%s has %d bytes, or unescaped data: %q", r.target, len(r.body), shorten(2000, main))
				}
			}
			for _, target := range []string{one + "&format=json", "messages?format=json&topic=" + name, "download?topic=" + name} {
				body := f.page(target).body
				if len(body) > len(data)+200_000 || !json.Valid([]byte(body)) || !utf8.ValidString(body) || strings.ContainsAny(body, "\u202e\x1b") {
					f.Errorf("%s has %d bytes, or is not safe JSON: %q", target, len(body), shorten(500, body))
				}
			}
			if rows := f.downloadCSV("topic=" + name); len(rows) != 1 || name == "formula" && (rows[0][4] != "'"+data || rows[0][6] != "'"+data) {
				f.Errorf("%s has the rows %.200q", name, rows)
			}
			if f.page(one+"&raw=value").body != data {
				f.Errorf("the raw value of %s differs", name)
			}
		}
	})
}

// FuzzIndentJSON checks that indentation changes only white space, and agrees with encoding/json up to maxIndentedDepth.
func FuzzIndentJSON(f *testing.F) {
	for _, seed := range []string{`{"a":[1,{},[],{"b":null}],"c\"":"\\"}`, " 1e5 ", `[[[[[[[[[[[[[[1,{"a":2}]]]]]]]]]]]]]]`, `{"a" : "\`, `]]`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		pieces, cut := indentJSON(data, permalinkLimits.value)
		var text []byte
		for _, p := range pieces {
			text = append(text, p.Text...)
		}
		if len(text) > permalinkLimits.value.text+100 {
			t.Fatalf("%d bytes exceed the limit", len(text))
		}
		if cut || !json.Valid(data) {
			return
		}
		var got, want, indented bytes.Buffer
		if json.Compact(&got, text) != nil || json.Compact(&want, data) != nil || got.String() != want.String() {
			t.Fatalf("%s becomes %s", data, text)
		}
		shallow := bytes.Count(data, []byte("["))+bytes.Count(data, []byte("{")) <= maxIndentedDepth
		if shallow && json.Indent(&indented, want.Bytes(), "", "  ") == nil && indented.String() != string(text) {
			t.Fatalf("got\n%s\nwant\n%s", text, &indented)
		}
	})
}
