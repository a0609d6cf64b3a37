//go:build linux

package registry

import (
	"fmt"
	"net/http"
	"runtime"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
)

const (
	versions           = 100_000
	versionsPerSubject = 10
)

// writeVersions fills _schemas as gregor does, with a batch and a checkpoint for each version. It returns the size of the schemas'
// text.
func writeVersions(b *testing.B, dir string, fields int) (size int) {
	broker, stop := start(b, dir, false)
	defer stop()
	createTopic(b, broker, topic.Schemas, map[string]*string{"cleanup.policy": new("compact")})
	conn := dial(b, broker.Addr())
	var frames []byte
	for i := range versions {
		text := avroSchema(fmt.Sprint("Event", i), fields)
		size += len(text)
		place := fmt.Sprintf(`"subject":"events-%d-value","version":%d`, i/versionsPerSubject, i%versionsPerSubject+1)
		frames = append(frames, produceFrame(topic.Schemas, buildBatch(b, record.None, []record.Record{{
			Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA",%s,"magic":1}`, place),
			Value: fmt.Appendf(nil, `{%s,"id":%d,"schemaType":"AVRO","schema":%q,"deleted":false}`, place, i+1, text),
		}, {
			Key:   []byte(`{"keytype":"NOOP","subject":"__gregor","magic":0}`),
			Value: fmt.Appendf(nil, `{"sequence":%d,"versions":%[1]d}`, i+1),
		}}))...)
		if (i+1)%requestsPerRound == 0 {
			produce(b, conn, frames, requestsPerRound)
			frames = frames[:0]
		}
	}
	return size
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// BenchmarkStartup measures the time from the start of a broker until it serves the last of 100,000 versions, and the live heap
// beyond that of a broker without a registry.
func BenchmarkStartup(b *testing.B) {
	for _, fields := range []int{4, 16} {
		b.Run(fmt.Sprint(len(avroSchema("Event10000", fields)), "B"), func(b *testing.B) {
			dir := b.TempDir()
			size := writeVersions(b, dir, fields)
			_, stop := start(b, dir, false)
			without := liveHeap()
			stop()
			var wall, cpu time.Duration
			var heap float64
			for b.Loop() {
				runtime.GC()
				began, used := time.Now(), cputime.Used()
				broker, stop := start(b, dir, true)
				request(b, http.DefaultClient, fmt.Sprint(broker.RegistryURL(), "/schemas/ids/", versions), "")
				wall, cpu = wall+time.Since(began), cpu+cputime.Used()-used
				heap = liveHeap() - without
				stop()
			}
			b.ReportMetric(wall.Seconds()/float64(b.N), "s/startup")
			b.ReportMetric(cpu.Seconds()/float64(b.N), "cpu-s/startup")
			b.ReportMetric(heap/float64(size), "heap/text")
		})
	}
}
