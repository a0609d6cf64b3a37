package console

import (
	"encoding/csv"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
)

func (f *fixture) downloadCSV(query string) [][]string {
	f.Helper()
	rows, err := csv.NewReader(strings.NewReader(f.page("download?format=csv&" + query).body)).ReadAll()
	f.must(err)
	return rows[1:]
}

func TestDownload(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 120)
		page := f.page("messages?topic=orders&q=paid&order=oldest&limit=5")
		lines := f.page(messageLink(page.body, `href="([^"]*)">Download JSON lines`))
		var keys []string
		for line := range strings.Lines(lines.body) {
			var record struct{ Key string }
			f.must(json.Unmarshal([]byte(line), &record))
			keys = append(keys, record.Key)
		}
		f.wantOrders(keys, 0, 116, 4)
		if got := lines.header.Get("Content-Disposition"); got != `attachment; filename="orders.jsonl"` {
			f.Errorf("Content-Disposition: %s", got)
		}
		if got, want := strings.Join(f.downloadCSV("topic=orders&q=order-0000")[0], "|"), `orders|0|0|2000-01-01T00:00:00.000Z|order-0000|text|`+
			`{"n":0,"status":"paid","total":0.50,"customer":{"country":"DE","vip":true},"items":[{"sku":"TEA-0","count":2}],"coupon":null}|json|`+
			`[{"key":"trace-id","value":"00000000","valueEncoding":"text"},{"key":"source","value":"checkout","valueEncoding":"text"}]`; got != want {
			f.Errorf("got the row\n%s\nwant\n%s", got, want)
		}
		f.get("download?topic=orders&format=xml").hasStatus(http.StatusBadRequest)
		f.get("download?topic=missing").hasStatus(http.StatusNotFound)

		f.produce(&kgo.Record{Topic: "orders", Value: []byte(`{"n":"text"}`)})
		for format, want := range map[string]string{"jsonl": `{"incomplete":true,"error":"`, "csv": `"INCOMPLETE DOWNLOAD: `} {
			r := f.page("download?topic=orders&format=" + format + "&filter=" + url.QueryEscape("value.n + 1 > 60"))
			if last := lastDownloadLine(r.body); !strings.HasPrefix(last, want+"the expression failed for 1 record") {
				f.Errorf("the last line is %s", last)
			}
			if got := r.header.Get("Content-Disposition"); !strings.Contains(got, "orders-INCOMPLETE."+format) {
				f.Errorf("Content-Disposition: %s", got)
			}
		}
	})
}

func TestCSVWhileRegistryFails(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer registry.Close()
	catalog, err := decode.Open(decode.Sources{RegistryURL: registry.URL})
	if err != nil {
		t.Fatal(err)
	}
	f, _ := loopbackFixture(t)
	f.open(func(o *Options) { o.Schemas = catalog })
	_, err = kadm.NewClient(f.client()).CreateTopic(f.Context(), 1, 1, nil, "orders")
	f.must(err)
	f.produce(&kgo.Record{Topic: "orders", Value: []byte(`{"n":1}`)}, &kgo.Record{Topic: "orders", Value: []byte("\x00\x00\x00\x00\x01\x02")})
	r := f.page("download?topic=orders&format=csv&columns=value.n")
	const want = `"INCOMPLETE DOWNLOAD: 1 record could not be decoded (first: partition 0 offset 1: cannot get schema 1 from the registry`
	if last := lastDownloadLine(r.body); !strings.HasPrefix(last, want) {
		f.Errorf("the last line is %s", last)
	}
	if got := r.header.Get("Content-Disposition"); !strings.Contains(got, "orders-INCOMPLETE.csv") {
		f.Errorf("Content-Disposition: %s", got)
	}
	// JSON lines have the bytes and the reason in each record, and stay fit for gregor produce.
	if last := lastDownloadLine(f.page("download?topic=orders&order=oldest").body); !strings.Contains(last, `"valueError":"cannot get schema 1`) {
		f.Errorf("the last line is %s", last)
	}
}

func lastDownloadLine(body string) string {
	body = strings.TrimSpace(body)
	return body[strings.LastIndexByte(body, '\n')+1:]
}

// An interruptedDownload calls a function after the first write.
type interruptedDownload struct {
	*httptest.ResponseRecorder
	interrupt func()
}

func (w *interruptedDownload) Flush() {
	if w.interrupt != nil {
		w.interrupt()
		w.interrupt = nil
	}
}

func TestDownloadInterrupted(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.slowOrders()
		download := func(interrupt func()) (body string, aborted bool) {
			w := &interruptedDownload{httptest.NewRecorder(), interrupt}
			defer func() {
				p := recover()
				if body, aborted = w.Body.String(), p == http.ErrAbortHandler; p != nil && !aborted {
					panic(p)
				}
			}()
			f.console.ServeHTTP(w, f.request(http.MethodGet, "download?topic=orders&q=needle", nil))
			return
		}
		if body, aborted := download(nil); aborted || strings.Count(body, "\n") != 20 || strings.Contains(body, "incomplete") {
			f.Errorf("a download in many steps has %d lines, aborted: %t", strings.Count(body, "\n"), aborted)
		}
		body, aborted := download(func() { f.deleteOrders(0, 100) })
		if last := lastDownloadLine(body); aborted || !strings.HasPrefix(last, `{"incomplete":true,"error":"100 offsets could not be read`) {
			f.Errorf("after a deletion, the last line is %s, aborted: %t", shorten(200, last), aborted)
		}
		cookie := f.cookie
		f.cookie = nil
		f.cookie = f.get(f.link()).cookie()
		body, aborted = download(func() { f.post("sign-out", nil) })
		if last := lastDownloadLine(body); !aborted || !strings.Contains(last, "the session has ended") {
			f.Errorf("after signing out, the last line is %s, aborted: %t", shorten(200, last), aborted)
		}
		f.cookie = cookie
		body, aborted = download(func() { f.cluster.Node(1).Kill() })
		if last := lastDownloadLine(body); !aborted || !strings.HasPrefix(last, `{"incomplete":true,"error":"stopped after `) {
			f.Errorf("after a crash, the last line is %s, aborted: %t", shorten(200, last), aborted)
		}
		time.Sleep(time.Minute) // lets the slow reads end
	})
}

func TestCSVCell(t *testing.T) {
	for _, text := range []string{"=1+1", "+A1", "-2+3", "@SUM(A1)", "\tx", "\rx", "  =1", "\n=1", "\u00a0=1", "\ufeff=1", " \t1", "＝1", "-", "-1e", "-1\n=2"} {
		if got := string(appendCSVCell(nil, text)); got != `"'`+text+`"` {
			t.Errorf("%q becomes %q, want an apostrophe", text, got)
		}
	}
	for _, text := range []string{"-1", "-9223372036854775809", "-1.50e-3", "+4930123", "-007", "a=1", "1-2", " ", "x\r\n=1"} {
		if got := string(appendCSVCell(nil, text)); got != `"`+text+`"` {
			t.Errorf("%q becomes %q, want it unchanged", text, got)
		}
	}
}

func TestAttachmentName(t *testing.T) {
	for name, want := range map[string]string{"a.exe": "a_exe", "../a": "___a", "-rf": "_-rf", "a\"\r\nb: c;\u202e\xff": "a___b__c___", strings.Repeat("a", 249): strings.Repeat("a", 150)} {
		r := &request{w: httptest.NewRecorder()}
		r.attach(name, ".csv")
		if got := r.w.Header().Get("Content-Disposition"); got != `attachment; filename="`+want+`.csv"` {
			t.Errorf("%q: got %s", name, got)
		}
	}
}
