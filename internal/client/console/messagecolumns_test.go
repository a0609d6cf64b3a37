package console

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMessagesColumns(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 2)
		f.produce(&kgo.Record{Topic: "orders", Key: []byte("binary"), Value: []byte{0xff}},
			&kgo.Record{Topic: "orders", Key: []byte("markup"), Value: []byte(`{"status":"<b>","<i>":"=1"}`)})
		first := f.page("messages?topic=orders").shows("Add value.customer.country", `Add value["<i>"]`)
		added := f.page(messageLink(first.body, `href="([^"]*)">Add value.status`)).
			shows("Key value.status Value", "order-0000 paid", "order-0001 open", "binary not read", "markup <b>").hides("Add value.status")
		if strings.Contains(added.body, "<b>") || strings.Contains(added.body, "<i>") {
			f.Error("a field is not escaped")
		}
		f.page(messageLink(added.body, `href="([^"]*)">Remove value.status`)).shows("Key Value")

		query := "topic=orders&columns=" + url.QueryEscape(`value.items[0].sku, headers.source, value["<i>"]`)
		csv := f.page(messageLink(f.page("messages?"+query).body, `href="([^"]*)">Download CSV`)).body
		for _, want := range []string{`,headers,"value.items[0].sku","headers.source","value[""<i>""]"`, `,"TEA-1","checkout",`, `,,,"'=1"`} {
			if !strings.Contains(csv, want+"\r\n") {
				f.Errorf("no row ends with %s:\n%s", want, csv)
			}
		}
		stream := messageLink(f.page("tail?"+query).shows("Key value.items[0].sku").body, messageEventsURL)
		f.produceOrders(2, 3)
		tail, _ := joinMessageEvents(f.messageEvents(stream, "", 2*time.Second))
		tail.shows("order-0002 TEA-2 checkout")

		f.get("messages?topic=orders&columns=status").hasStatus(http.StatusBadRequest).shows(`"status" is not a field; want paths such as value.status`)
		f.get("messages?topic=orders&columns=" + strings.Repeat("key.a,", maxColumns+1)).hasStatus(http.StatusBadRequest).shows("the limit is 12")
	})
}

func TestMessagesRememberFormats(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		for _, name := range []string{"numbers", "other"} {
			f.createTopic(name, 1)
			f.produce(&kgo.Record{Topic: name, Key: []byte("ab"), Value: []byte(`{"n":7}`)})
		}
		var memory *http.Cookie
		visit := func(target string) response {
			f.Helper()
			time.Sleep(time.Second) // for the rate limit
			request := f.request(http.MethodGet, target, nil)
			if memory != nil {
				request.AddCookie(memory)
			}
			r := f.do(request)
			if r.header.Get("Set-Cookie") != "" {
				memory = r.cookie()
			}
			return r
		}
		visit("messages?topic=numbers&key-format=int16&columns=value.n").shows("24930 7")
		visit("messages?topic=numbers&key-format=int32&from=soon").hasStatus(http.StatusBadRequest)
		visit("record?topic=numbers&partition=0&offset=0").shows("24930")
		visit("messages?topic=other").shows("0@0 ab")
		list := visit("messages?topic=numbers").shows("24930 7")
		visit(messageLink(list.body, `href="([^"]*)">Download JSON lines`)).shows(`"key":24930`)
		visit("download?topic=numbers").shows(`"key":"ab"`)
		visit("messages?topic=numbers&format=json").shows(`"key":"ab"`)
		if stream := messageLink(visit("tail?topic=numbers").body, messageEventsURL); !strings.Contains(stream, "key-format=int16") {
			f.Errorf("%s lacks the format", stream)
		}

		visit(messageLink(list.body, `href="([^"]*)">Remove value.n`))
		visit("messages?topic=numbers").shows("Key Value", "24930")
		visit("messages?topic=numbers&key-format=auto")
		visit("messages?topic=numbers").shows("0@0 ab")

		memory.Value = "%|topic=numbers&key-format=avro%3ARemoved&columns=%21"
		visit("messages?topic=numbers").hasStatus(http.StatusOK).shows("0@0 ab")

		memory.Value = ""
		for i := 0; len(memory.Value) < memoryBytesMax-10; i++ {
			memory.Value += fmt.Sprintf("topic=t%d&key-format=int|", i)
		}
		visit("messages?topic=numbers&key-format=int16")
		if len(memory.Value) > memoryBytesMax || !strings.HasPrefix(memory.Value, "key-format=int16&topic=numbers|topic=t0&") {
			f.Errorf("the cookie is %s", memory.Value)
		}
	})
}
