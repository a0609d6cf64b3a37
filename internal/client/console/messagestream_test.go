package console

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A slowMessageConn takes one second of virtual time for every 200 kB that it reads.
type slowMessageConn struct{ net.Conn }

func (c slowMessageConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(time.Duration(n) * time.Second / 200_000)
	return n, err
}

// slowOrders fills a topic that takes the console about 50 seconds to read. Every 50th record contains "needle".
func (f *fixture) slowOrders() {
	f.createTopic("orders", 1)
	c, random := f.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(50_000)), rand.New(rand.NewPCG(1, 2))
	var list []*kgo.Record
	for i := range 1000 {
		value := fmt.Sprint(random.Uint64(), strings.Repeat("x", 10_000))
		if i%50 == 0 {
			value += "needle"
		}
		list = append(list, &kgo.Record{Topic: "orders", Key: fmt.Appendf(nil, "order-%04d", i), Value: []byte(value)})
	}
	f.must(c.ProduceSync(f.Context(), list...).FirstErr())
	f.open(func(o *Options) {
		o.Brokers.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := f.cluster.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return slowMessageConn{conn}, nil
		}
	})
}

func joinMessageEvents(events []messageEvent) (all response, lastID string) {
	for _, e := range events {
		all.f, all.target, all.body = e.f, e.target, all.body+e.body
		if e.id != "" {
			lastID = e.id
		}
	}
	return all, lastID
}

func TestMessagesLongSearch(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.slowOrders()
		const target = "messages?topic=orders&order=oldest&q=needle"

		// Without JavaScript, each page uses the whole budget.
		first := f.page(target+"&wait=true").shows("Not complete", "stopped before the end of its range", "Continue")
		last := f.page(messageLink(first.body, nextMessagesLink)).shows("Complete 20 matches in 1,000 records")
		f.wantOrders(messageKeys(first.body+last.body), 0, 950, 50)

		// With it, the page comes after a moment, and its stream ends with the budget.
		first = f.page(target).shows("Not complete", "Continue")
		stream := messageLink(first.body, messageEventsURL)
		events := f.messageEvents(stream, "", time.Hour)
		all, _ := joinMessageEvents(events)
		if len(events) < 4 || events[len(events)-1].name != "done" {
			f.Fatalf("got %d events: %s", len(events), all.text())
		}
		end := events[len(events)-2].shows("Not complete", "of 1,000 offsets read", "Continue")
		last = f.page(messageLink(end.body, nextMessagesLink) + "&wait=true").shows("Complete 20 matches in 1,000 records")
		f.wantOrders(messageKeys(first.body+all.body+last.body), 0, 950, 50)

		// A stream that loses its connection continues, and stops when the page is full.
		first = f.page(target + "&limit=15")
		stream = messageLink(first.body, messageEventsURL)
		before, id := joinMessageEvents(f.messageEvents(stream, "", 20*time.Second))
		after, id := joinMessageEvents(f.messageEvents(stream, id, time.Hour))
		after.shows("This page is full")
		f.wantOrders(messageKeys(first.body+before.body+after.body), 0, 700, 50)
		if events := f.messageEvents(stream, id, time.Hour); len(events) != 1 || events[0].name != "done" {
			f.Errorf("a finished stream sends %d events", len(events))
		}
	})
}

// tailKeys returns the keys that events add, from the oldest to the newest.
func tailKeys(events []messageEvent) (keys []string) {
	for _, e := range events {
		added := messageKeys(e.body)
		slices.Reverse(added)
		keys = append(keys, added...)
	}
	return keys
}

func TestTail(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		f.produceOrders(0, 10)
		stream := messageLink(f.page("tail?topic=orders").shows("Waiting for records", "gregor produce orders").body, messageEventsURL)
		filtered := messageLink(f.page("tail?topic=orders&q=paid").body, messageEventsURL)
		f.produceOrders(10, 15) // before the browser has connected
		var producer sync.WaitGroup
		producer.Go(func() { time.Sleep(2 * time.Second); f.produceOrders(15, 16) })
		events := f.messageEvents(stream, "", 5*time.Second)
		producer.Wait()
		f.wantOrders(tailKeys(events), 10, 15, 1)

		// A browser reconnects with a header, and console.js resumes with a parameter.
		_, id := joinMessageEvents(events)
		f.produceOrders(16, 25)
		f.wantOrders(tailKeys(f.messageEvents(stream, id, 3*time.Second)), 16, 24, 1)
		events = f.messageEvents("tail?topic=orders&format=events&resume="+id, "", 3*time.Second)
		f.wantOrders(tailKeys(events), 16, 24, 1)
		all, id := joinMessageEvents(events)
		all.shows("15 new records").hides("dropped")
		f.wantOrders(tailKeys(f.messageEvents(filtered, "", 3*time.Second)), 12, 24, 4)

		f.produceOrders(25, 25+tailBurst+100)
		events = f.messageEvents(stream, id, 3*time.Second)
		f.wantOrders(tailKeys(events), 125, 124+tailBurst, 1)
		all, id = joinMessageEvents(events)
		all.shows("100 records dropped, because a tail shows at most 20 per second", "415 new records 100 dropped")
		f.wantOrders(messageKeys(f.page(messageLink(all.body, `href="([^"]*)">Browse them`)).body), 25, 74, 1)

		// Records that are deleted during a pause are reported.
		f.produceOrders(427, 430)
		f.deleteOrders(1, 143)
		all, _ = joinMessageEvents(f.messageEvents(stream, id, 3*time.Second))
		all.shows("offsets 142 to 142 of partition 1 are deleted", "417 new records 100 dropped")

		var poll struct {
			Cursor  string
			Records []struct{ Key string }
		}
		f.json("tail?topic=orders", &poll)
		f.produceOrders(430, 431)
		f.json("tail?topic=orders&cursor="+poll.Cursor, &poll)
		if len(poll.Records) != 1 || poll.Records[0].Key != "order-0430" {
			f.Errorf("the JSON form has %v", poll.Records)
		}
		f.get("tail?topic=missing").hasStatus(http.StatusNotFound)
		f.get("tail?topic=orders&format=events&resume=x").hasStatus(http.StatusBadRequest)
	})
}

func TestMessageLimits(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 3)
		ctx, cancel := context.WithCancel(f.Context())
		var running sync.WaitGroup
		startTails := func(n int) {
			for range n {
				r := f.request(http.MethodGet, "tail?topic=orders&format=events", nil).WithContext(ctx)
				running.Go(func() { f.do(r) })
			}
			time.Sleep(time.Second)
		}
		signIn := func() { f.cookie = nil; f.cookie = f.get(f.link()).cookie() }
		startTails(3)
		if r := f.get("tail?topic=orders").hasStatus(http.StatusTooManyRequests).shows("3 live tails are already running in this session"); r.header.Get("Retry-After") == "" {
			f.Error("no Retry-After")
		}
		f.page("messages?topic=orders")
		for _, n := range []int{3, 2} {
			signIn()
			startTails(n)
		}
		f.get("tail?topic=orders").hasStatus(http.StatusTooManyRequests).shows("8 live tails are already running in this console")
		cancel()
		running.Wait()
		f.page("tail?topic=orders")

		for kind, target := range map[readKind]string{readSearch: "messages?topic=orders", readDownload: "download?topic=orders"} {
			for range consoleReadQuota.running[kind] {
				f.must(f.console.reads.acquire(kind, consoleReadQuota))
			}
			f.get(target).hasStatus(http.StatusTooManyRequests).shows(readKindNames[kind] + " are already running")
			f.console.reads.release(kind)
			f.page(target)
		}

		signIn()
		for range int(sessionReadQuota.burst) {
			f.get("messages?topic=orders&cursor=x").hasStatus(http.StatusBadRequest)
		}
		f.get("messages?topic=orders").hasStatus(http.StatusTooManyRequests).shows("more than 3 searches, downloads and live tails per second")
		time.Sleep(time.Second)
		f.page("messages?topic=orders")
	})
}
