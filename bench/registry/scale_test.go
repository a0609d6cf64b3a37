//go:build linux

package registry

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
)

var payloadValidation = map[string]*string{"confluent.value.schema.validation": new("true"), "gregor.schema.validation": new("payload")}

// compareCPU alternates between two loads of so many operations, and reports the CPU time of the process without this thread's.
func compareCPU(b *testing.B, operations int, few, many func()) {
	var cpu [2]time.Duration
	for b.Loop() {
		for i, load := range []func(){few, many} {
			used := cputime.Used()
			client := cputime.OfThread(load)
			cpu[i] += cputime.Used() - used - client
		}
	}
	b.ReportMetric(float64(cpu[0].Microseconds())/float64(b.N*operations), "µs/few")
	b.ReportMetric(cpu[1].Seconds()/cpu[0].Seconds(), "many/few")
}

// BenchmarkSharedImport validates single records for 20 and for 160 topics, whose schemas import one file of 70 KB.
func BenchmarkSharedImport(b *testing.B) {
	const topics = 160
	broker, _ := start(b, b.TempDir(), true)
	c, conn := newClient(b, broker.RegistryURL()), dial(b, broker.Addr())
	c.Register("shared", protoBody(proto3+join(147, "message S%d {"+join(20, "string field_%[1]d = 1%[1]d;", " ")+"}", "\n")))
	var frames [][]byte
	for i := range topics {
		topic := fmt.Sprint("t", i)
		createTopic(b, broker, topic, payloadValidation)
		id := c.Register(topic+"-value", protoBody(proto3+`import "r0"; message `+topic+" { string a = 1; }", references(1, "shared")))
		frames = append(frames, produceFrame(topic, buildBatch(b, record.None, []record.Record{{Value: append(schema.AppendID(nil, int32(id)), "\x00\x0a\x01a"...)}})))
	}
	visit := func(n int) {
		for i := range topics {
			produce(b, conn, frames[i%n], 1)
		}
	}
	visit(topics)
	compareCPU(b, topics, func() { visit(20) }, func() { visit(topics) })
}

// BenchmarkHistory registers a version of 18 KB after 60 and after 600 others.
func BenchmarkHistory(b *testing.B) {
	broker, _ := start(b, b.TempDir(), true)
	c, text, n := newClient(b, broker.RegistryURL()), avroSchema("R", 300), 0
	register := func(subject string, count int) {
		for range count {
			n++
			c.Register(subject, avroBody(strings.Replace(text, "number_299", fmt.Sprintf("%010d", n), 1)))
		}
	}
	register("few", 60)
	register("many", 600)
	compareCPU(b, 1, func() { register("few", 1) }, func() { register("many", 1) })
}
