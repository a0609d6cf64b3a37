package console

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
	"github.com/gregor-kafka/gregor/internal/web"
)

// BenchmarkTopicsPage lists 10,000 topics with 100,000 partitions. Use -benchtime 30s, so that it includes refreshes.
// Creating the logs takes most of the time; a TMPDIR in memory shortens that.
func BenchmarkTopicsPage(b *testing.B) {
	const topics, partitions, perRequest = 10_000, 10, 500
	brokers, client := listBenchBroker(b)
	var records []*kgo.Record
	for first := 0; first < topics; first += perRequest {
		var names []string
		for n := first; n < first+perRequest; n++ {
			names = append(names, fmt.Sprintf("service-%05d.events", n))
			records = append(records, &kgo.Record{Topic: names[n-first], Value: make([]byte, n*7919%4096)})
		}
		if _, err := admin.NewClient(client).CreateTopics(b.Context(), admin.CreateOptions{Partitions: partitions, ReplicationFactor: 1}, names...); err != nil {
			b.Fatal(err)
		}
	}
	if err := client.ProduceSync(b.Context(), records...).FirstErr(); err != nil {
		b.Fatal(err)
	}
	client.Close()
	listBench(b, brokers, "topics", "of 10,000 topics", []string{"name", "partitions", "size", "disk", "rate", "skew", "health"}, []string{"events", "service-01", "42"})
}

// BenchmarkGroupsPage lists 5,000 groups, each of which lags at other offsets of ten partitions.
func BenchmarkGroupsPage(b *testing.B) {
	const groups, topics, partitions, perPartition = 5000, 100, 10, 100
	brokers, client := listBenchBroker(b)
	var names []string
	for n := range topics {
		names = append(names, fmt.Sprint("topic-", n))
	}
	_, err := admin.NewClient(client).CreateTopics(b.Context(), admin.CreateOptions{Partitions: partitions, ReplicationFactor: 1}, names...)
	for round := 0; round < perPartition && err == nil; round++ {
		var records []*kgo.Record
		for n := range topics * partitions {
			records = append(records, &kgo.Record{Topic: names[n/partitions], Partition: int32(n % partitions), Value: make([]byte, 500)})
		}
		err = client.ProduceSync(b.Context(), records...).FirstErr()
	}
	for n := 0; n < groups && err == nil; n++ {
		var offsets kadm.Offsets
		for p := range int32(partitions) {
			offsets.AddOffset(names[n%topics], p, int64(n/topics), -1)
		}
		err = kadm.NewClient(client).CommitAllOffsets(b.Context(), fmt.Sprintf("service-%04d", n), offsets)
	}
	if err != nil {
		b.Fatal(err)
	}
	client.Close()
	listBench(b, brokers, "groups", "of 5,000 groups", []string{"id", "state", "members", "lag", "seconds"}, []string{"service", "service-01", "42"})
}

// listBenchBroker starts a broker in this process, and returns a client of it.
func listBenchBroker(b *testing.B) (admin.Brokers, *kgo.Client) {
	brokers := admin.Brokers{Addresses: []string{gregortest.NewBroker(b).Addr()}}
	client, err := brokers.Open(b.Context(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		b.Fatal(err)
	}
	return brokers, client
}

// listBench loads a list once without a snapshot, and then with random sorts, filters and pages, compressed as for a browser.
func listBench(b *testing.B, brokers admin.Brokers, path, total string, sorts, filters []string) {
	for began := time.Now(); time.Since(began) < time.Minute && cputime.Of(func() { time.Sleep(time.Second) }) > 100*time.Millisecond; {
		// The broker is still working on the new logs.
	}
	c := New(Options{Brokers: brokers, Logger: slog.New(slog.DiscardHandler)})
	defer c.Close()
	signIn := httptest.NewRecorder()
	c.ServeHTTP(signIn, httptest.NewRequest(http.MethodGet, "http://localhost/"+strings.TrimPrefix(c.NewLink("").URL, web.ConsolePath), nil))
	cookie, err := http.ParseSetCookie(signIn.Header().Get("Set-Cookie"))
	if err != nil {
		b.Fatal(err)
	}
	get := func(target, encoding string) (*httptest.ResponseRecorder, time.Duration) {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(b.Context(), http.MethodGet, "http://localhost/"+target, nil)
		r.AddCookie(cookie)
		r.Header.Set("Accept-Encoding", encoding)
		began := time.Now()
		c.ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			b.Fatalf("%s: status %d\n%s", target, w.Code, w.Body)
		}
		return w, time.Since(began)
	}
	w, first := get(path, "")
	if body := w.Body.String(); !strings.Contains(body, total) || strings.Contains(body, "notice") {
		b.Fatalf("the list is incomplete:\n%s", shorten(5000, body))
	}

	random := rand.New(rand.NewPCG(1, 2))
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	var times []time.Duration
	refreshes, age := 0, 0
	for b.Loop() {
		w, took := get(urlOf(path, "sort", pick("", "-")+pick(sorts...), "q", pick("", pick(filters...)), "page", 1+random.IntN(100)), "gzip")
		times = append(times, took)
		previous := age
		fmt.Sscan(w.Header().Get("Age"), &age)
		if age < previous {
			refreshes++
		}
	}
	slices.Sort(times)
	for unit, d := range map[string]time.Duration{"first-ms": first, "p50-ms": times[len(times)/2], "p99-ms": times[len(times)*99/100], "max-ms": times[len(times)-1]} {
		b.ReportMetric(d.Seconds()*1000, unit)
	}
	b.ReportMetric(float64(refreshes), "refreshes")
}
