package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// StartBroker starts node 1 in memory, commits the records, and stops the node when the test ends. It returns the HTTP
// server and the Kafka address. It is set by broker_test.go in the external test package, because package broker
// imports this package.
var StartBroker func(testing.TB, ...metadata.Record) (*Server, string)

// newPartsServer calls StartBroker for a broker with the given number of topics and partitions per topic.
func newPartsServer(t testing.TB, topics, partitions int) (*Server, string) {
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
	return StartBroker(t, records...)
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
	var text bytes.Buffer
	if err := s.writeMetrics(&text, time.Now()); err != nil {
		t.Fatal(err)
	}
	f := func(want int, sample string) {
		t.Helper()
		if got := strings.Count(text.String(), "\n"+sample); got != want {
			t.Errorf("%d lines begin with %s, want %d in\n%s", got, sample, want, text.String())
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

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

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
	err = s.writeMetrics(writerFunc(func(b []byte) (int, error) {
		writes++
		commitOffsets(t, client, "g", 0, partitions)
		return len(b), errors.Join(client.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr(), s.writeMetrics(io.Discard, time.Now()))
	}), time.Now())
	if err != nil || writes < 10 {
		t.Errorf("got %v after %d writes, want a response that is streamed in at least 10", err, writes)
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

func benchmarkScrape(b *testing.B, s *Server, encoding string) {
	r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
	r.Header.Set("Accept-Encoding", encoding)
	w, proc := &countingResponse{ResponseWriter: httptest.NewRecorder()}, os.DirFS("/proc/self")
	b.ReportAllocs()
	heap := liveHeap()
	before, _ := sampleCPU(proc)
	for b.Loop() {
		s.mux.ServeHTTP(w, r)
	}
	if after, err := sampleCPU(proc); err == nil {
		b.ReportMetric(float64((after.used-before.used).Milliseconds())/float64(b.N), "cpu-ms/op")
	}
	b.ReportMetric(float64(w.size)/float64(b.N)/1e6, "response-MB")
	var concurrent sync.WaitGroup
	for range 8 {
		concurrent.Go(func() {
			s.mux.ServeHTTP(&countingResponse{ResponseWriter: httptest.NewRecorder()}, r.Clone(b.Context()))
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
