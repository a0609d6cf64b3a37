package console

import (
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

func TestViewDependsOnlyOnURL(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 8)
		record := f.page("record?topic=orders&partition=0&offset=0&value-format=bytes")
		if cookie := record.header.Get("Set-Cookie"); cookie != "" {
			f.Errorf("the page sets the cookie %s", cookie)
		}
		paid := "&filter=" + url.QueryEscape(`value.status == "paid"`)
		f.page(messageLink(record.body, `href="(messages[^"]*)"`) + paid).shows("Complete 2 matches").hides("The search reads")
		f.page("messages?topic=orders&value-format=bytes" + paid).shows("The search reads values as bytes")

		const view = "topic=orders&key-format=text&columns=value.status"
		tail := f.page(messageLink(f.page("messages?"+view).body, `href="([^"]*)"[^>]*>Live tail`)).shows("Key value.status Value")
		if back := messageLink(tail.body, `href="([^"]*)"[^>]*>Messages`); back != "messages?"+view {
			f.Errorf("the tab leads back to %s", back)
		}
	})
}
