package mirror

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/bench/internal/slowlink"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

// BenchmarkLag measures the time from sending a record to the source until a consumer of the copy has it. Only the mirror's
// connections have a round trip of 30 ms. Each iteration is one record, and they are sent at 1,000 a second.
func BenchmarkLag(b *testing.B) {
	binary, address := build(b), freeAddress(b)
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	check(b, err)
	defer proxy.Close()
	var link slowlink.Link
	link.SetRoundTrip(30 * time.Millisecond)
	go link.Serve(proxy, address)
	source, target := start(b, binary, address, "advertised.listeners=PLAINTEXT://"+proxy.Addr().String()), start(b, binary, freeAddress(b))
	source.createTopic("t", 8)
	producer := source.client(kgo.DefaultProduceTopic("t"), kgo.ProducerLinger(0))
	check(b, producer.ProduceSync(b.Context(), kgo.StringRecord("first")).FirstErr())
	awaitCaughtUp(b, target.mirror(proxy.Addr().String()), 0)
	consumer := target.client(kgo.ConsumeTopics("t"))
	check(b, consumer.PollFetches(b.Context()).Err())

	began, lags := time.Now(), make(chan time.Duration, 1<<20)
	go func() {
		for fetches := consumer.PollFetches(b.Context()); fetches.Err() == nil; fetches = consumer.PollFetches(b.Context()) {
			for _, r := range fetches.Records() {
				sent, _ := strconv.ParseInt(string(r.Key), 10, 64)
				lags <- time.Since(began) - time.Duration(sent)
			}
		}
	}()
	for ticks := time.Tick(time.Millisecond); b.Loop(); <-ticks {
		producer.Produce(b.Context(), &kgo.Record{Key: fmt.Append(nil, int64(time.Since(began))), Value: make([]byte, 1000)}, nil)
	}
	all := make([]time.Duration, b.N)
	for i := range all {
		all[i] = <-lags
	}
	slices.Sort(all)
	b.ReportMetric(all[len(all)/2].Seconds()*1000, "ms-p50")
	b.ReportMetric(all[len(all)*99/100].Seconds()*1000, "ms-p99")
}

// populate creates topics of 100 partitions, with one record in each partition.
func populate(source *node, topics int) {
	client := source.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	for t := range topics {
		name := fmt.Sprint("t", t)
		source.createTopic(name, 100)
		var records []*kgo.Record
		for p := range int32(100) {
			records = append(records, &kgo.Record{Topic: name, Partition: p, Value: []byte("v")})
		}
		check(source.b, client.ProduceSync(source.b.Context(), records...).FirstErr())
	}
}

// BenchmarkPromotion measures gregor mirror promote --execute, and the readiness check in the plan of a failover. There are 1,000
// partitions and 100 groups, each with the offsets of one topic.
func BenchmarkPromotion(b *testing.B) {
	const topics, groups = 10, 100
	binary := build(b)
	source := start(b, binary, freeAddress(b))
	populate(source, topics)
	commit := func(offset int64) {
		client := kadm.NewClient(source.client())
		for g := range groups {
			var offsets kadm.Offsets
			for p := range int32(100) {
				offsets.AddOffset(fmt.Sprint("t", g%topics), p, offset, -1)
			}
			check(b, client.CommitAllOffsets(b.Context(), fmt.Sprint("g", g), offsets))
		}
	}
	var took, checks []time.Duration
	for b.Loop() {
		commit(0)
		target := start(b, binary, freeAddress(b))
		operator := target.mirror(source.address)
		awaitCaughtUp(b, operator, groups)
		commit(1)
		began := time.Now()
		_, err := operator.PlanPromotion(b.Context(), mirroring.Failover, "m", "")
		check(b, err)
		checks, began = append(checks, time.Since(began)), time.Now()
		_, err = operator.Promote(b.Context(), mirroring.Promote, "m", "", func(*admin.MirrorPromotion) {})
		check(b, err)
		took = append(took, time.Since(began))
		target.stop()
	}
	b.ReportMetric(slices.Min(took).Seconds(), "s-min")
	b.ReportMetric(slices.Max(took).Seconds(), "s-max")
	b.ReportMetric(slices.Max(checks).Seconds(), "s-readiness")
}

// BenchmarkIdle measures a broker with 10,000 mirrored partitions. Each iteration is a minute without records.
func BenchmarkIdle(b *testing.B) {
	binary := build(b)
	source, target := start(b, binary, freeAddress(b)), start(b, binary, freeAddress(b))
	populate(source, 100)
	awaitCaughtUp(b, target.mirror(source.address), 0)
	time.Sleep(time.Minute) // for the first flush and scrub of the new logs
	began, used := time.Now(), target.cpu()
	for b.Loop() {
		time.Sleep(time.Minute)
	}
	b.ReportMetric(100*(target.cpu()-used).Seconds()/time.Since(began).Seconds(), "%core")
	b.ReportMetric(float64(connectionsTo(b, source.address)), "connections")
}

// connectionsTo counts the established connections to a loopback address.
func connectionsTo(b *testing.B, address string) int {
	_, text, _ := strings.Cut(address, ":")
	port, err := strconv.Atoi(text)
	check(b, err)
	table, err := os.ReadFile("/proc/net/tcp")
	check(b, err)
	return strings.Count(string(table), fmt.Sprintf(":%04X 01 ", port))
}
