package monitoring

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker/brokertest"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
	"github.com/gregor-kafka/gregor/vfs"
)

// largeFS replaces the operations whose cost in vfs.Mem, unlike on a disk, grows with the number of files.
type largeFS struct{ vfs.FS }

func (largeFS) SyncDir(string) error { return nil }

func (largeFS) Space(string) (total, free int64, err error) { return 1 << 40, 1 << 40, nil }

// newPartsServer starts a broker in memory with the given number of topics and partitions per topic. It returns the HTTP
// routes and the Kafka address.
func newPartsServer(t testing.TB, topics, partitions int) (http.Handler, string) {
	t.Helper()
	var records []metadata.Record
	for i := range topics {
		r := metadata.NewTopicRecord()
		r.Name, r.TopicID = topicAt(i)
		records = append(records, r)
		for n := range partitions {
			p := metadata.NewPartitionRecord()
			p.PartitionID, p.TopicID, p.Leader = int32(n), r.TopicID, 1
			p.Replicas, p.ISR, p.Directories = []int32{1}, []int32{1}, make([]uuid.UUID, 1)
			records = append(records, p)
		}
	}
	b, _ := brokertest.Start(t, largeFS{vfs.NewMem()})
	brokertest.Commit(t, b, records...)
	return b.Web(), b.Addr()
}

// scrapeWith requests the metrics, and calls beforeWrite before each write of the response. It returns the body.
func scrapeWith(t *testing.T, s http.Handler, beforeWrite func()) string {
	t.Helper()
	w := watchedResponse{httptest.NewRecorder(), beforeWrite}
	s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if w.recorder.Code != http.StatusOK {
		t.Fatalf("got status %d: %s", w.recorder.Code, w.recorder.Body)
	}
	return w.recorder.Body.String()
}

type watchedResponse struct {
	recorder    *httptest.ResponseRecorder
	beforeWrite func()
}

func (w watchedResponse) Header() http.Header { return w.recorder.Header() }

func (w watchedResponse) WriteHeader(status int) { w.recorder.WriteHeader(status) }

func (w watchedResponse) Write(b []byte) (int, error) {
	w.beforeWrite()
	return w.recorder.Write(b)
}

func topicAt(i int) (string, uuid.UUID) {
	return fmt.Sprintf("topic-%05d", i), uuid.UUID{6: 0x40, 14: byte(i >> 8), 15: byte(i)}
}

// commitOffsets commits an offset for every partition of the topic with the given number.
func commitOffsets(t testing.TB, client *kgo.Client, group string, topic, partitions int) {
	t.Helper()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = group, make([]kmsg.OffsetCommitRequestTopic, 1)
	req.Topics[0].Topic, req.Topics[0].TopicID = topicAt(topic)
	for p := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(p), Offset: rand.Int64N(1e9), LeaderEpoch: -1})
	}
	resp, err := req.RequestWith(t.Context(), client)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("commit: %v, %+v", err, resp)
	}
}

// Every partition and every topic has its own samples, and the totals match them.
func TestSamplesOfPartitions(t *testing.T) {
	s, _ := newPartsServer(t, 3, 4)
	text := scrapeWith(t, s, func() {})
	f := func(want int, sample string) {
		t.Helper()
		if got := strings.Count(text, "\n"+sample); got != want {
			t.Errorf("%d lines begin with %s, want %d in\n%s", got, sample, want, text)
		}
	}
	f(12, "kafka_log_log_size{")
	f(12, "kafka_cluster_partition_replicascount{")
	f(1, `kafka_log_log_size{topic="topic-00002",partition="3"} 0`)
	f(3, "kafka_server_brokertopicmetrics_bytesin_total{")
	f(1, "kafka_server_brokertopicmetrics_bytesin_total 0")
	f(1, "kafka_server_replicamanager_leadercount 12")
	f(1, "kafka_controller_kafkacontroller_globalpartitioncount 12")
	f(1, "gregor_partitions_without_samples 0")
	f(1, "kafka_server_replicamanager_produceridcount 0")
	f(1, "kafka_log_logflushstats_logflushrateandtimems_count 0")
}

// While a scrape waits for its reader, at any of its writes, the broker accepts records, commits and other scrapes.
func TestSlowReaderBlocksNothing(t *testing.T) {
	const partitions = 200
	s, address := newPartsServer(t, 1, partitions)
	name, _ := topicAt(0)
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DefaultProduceTopic(name), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	commitOffsets(t, client, "g", 0, partitions)
	writes := 0
	text := scrapeWith(t, s, func() {
		writes++
		commitOffsets(t, client, "g", 0, partitions)
		if err := client.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr(); err != nil {
			t.Error(err)
		}
		scrapeWith(t, s, func() {})
	})
	// The runtime's metrics come last, so they show that the response is complete.
	if before, _, complete := strings.Cut(text, "\n# HELP go_"); !complete || writes < 10 {
		t.Errorf("got %d bytes before the runtime's metrics and %d writes, want a complete response in at least 10", len(before), writes)
	}
}

// BenchmarkScrape scrapes a broker that leads 10,000 partitions and coordinates 1,000 groups. Each group has committed
// an offset for every partition of one topic. cpu-ms/op includes the coordinators and the garbage collector.
// retained-KB is the growth of the live heap after the measured scrapes and eight concurrent ones.
func BenchmarkScrape(b *testing.B) {
	const partitions, groups = 10_000, 1000
	for _, perTopic := range []int{10, 100} {
		b.Run(fmt.Sprintf("offsets-per-group=%d", perTopic), func(b *testing.B) {
			s, address := newPartsServer(b, partitions/perTopic, perTopic)
			client, err := kgo.NewClient(kgo.SeedBrokers(address))
			if err != nil {
				b.Fatal(err)
			}
			for g := range groups {
				commitOffsets(b, client, fmt.Sprintf("consumer-group-%d", g), g%(partitions/perTopic), perTopic)
			}
			client.Close()
			for _, encoding := range []string{"identity", "gzip"} {
				b.Run(encoding, func(b *testing.B) { benchmarkScrape(b, s, encoding) })
			}
		})
	}
}

func benchmarkScrape(b *testing.B, s http.Handler, encoding string) {
	r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
	r.Header.Set("Accept-Encoding", encoding)
	w := &countingResponse{ResponseWriter: httptest.NewRecorder()}
	b.ReportAllocs()
	heap := liveHeap()
	before := cputime.Used()
	for b.Loop() {
		s.ServeHTTP(w, r)
	}
	b.ReportMetric(float64((cputime.Used()-before).Milliseconds())/float64(b.N), "cpu-ms/op")
	b.ReportMetric(float64(w.size)/float64(b.N)/1e6, "response-MB")
	var concurrent sync.WaitGroup
	for range 8 {
		concurrent.Go(func() {
			s.ServeHTTP(&countingResponse{ResponseWriter: httptest.NewRecorder()}, r.Clone(b.Context()))
		})
	}
	concurrent.Wait()
	b.ReportMetric((liveHeap()-heap)/1e3, "retained-KB")
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its items for one more cycle
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// A countingResponse counts and discards the body.
type countingResponse struct {
	http.ResponseWriter
	size int
}

func (w *countingResponse) Write(b []byte) (int, error) {
	w.size += len(b)
	return len(b), nil
}
