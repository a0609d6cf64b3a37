package console

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A producerReport prints the lines of kafka-producer-perf-test. Like Kafka's tool, it measures from the time at which a
// record was passed to the client.
type producerReport struct {
	env      *tool.Env
	log      *logger
	warmup   int64
	interval time.Duration
	all      *phase
	steady   atomic.Pointer[phase] // set before the first record after the warmup is sent
}

// A phase is the whole run, or its part after the warmup.
type phase struct {
	loadgen.Meter
	start, windowStart time.Time
}

func newPhase() *phase {
	now := time.Now()
	return &phase{start: now, windowStart: now}
}

func newProducerReport(env *tool.Env, log *logger, warmup int64, interval time.Duration) *producerReport {
	return &producerReport{env: env, log: log, warmup: warmup, interval: interval, all: newPhase()}
}

func (r *producerReport) sending(index int64) {
	if r.warmup > 0 && index == r.warmup {
		r.steady.Store(newPhase())
	}
}

// add counts a record, and prints a progress line for the current phase if one is due.
func (r *producerReport) add(d loadgen.Delivery) {
	if d.Err != nil {
		r.log.trace(deliveryError(d))
		return
	}
	current, steady := r.all, r.steady.Load()
	r.all.Add(len(d.Record.Value), d.Done.Sub(d.Sent))
	if steady != nil {
		if d.Index < r.warmup {
			return
		}
		steady.Add(len(d.Record.Value), d.Done.Sub(d.Sent))
		current = steady
	}
	elapsed := d.Done.Sub(current.windowStart)
	if elapsed < r.interval {
		return
	}
	if current == steady && steady.windowStart.Equal(steady.start) {
		r.env.Println("In steady state.")
	}
	t := current.Window()
	current.windowStart = d.Done
	r.env.Printf("%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max latency.\n", t.Records,
		perSecond(float64(t.Records), elapsed), perSecond(mebibytes(t.Bytes), elapsed), inMillis(t.Latency.Mean()), inMillis(t.Latency.Max()))
}

func deliveryError(d loadgen.Delivery) error {
	if errors.Is(d.Err, kgo.ErrRecordTimeout) {
		return tool.Throw(tool.KafkaErrors+"TimeoutException", "Expiring 1 record(s) for %s-%d:%d ms has passed since batch creation",
			d.Record.Topic, d.Record.Partition, d.Done.Sub(d.Sent).Milliseconds())
	}
	return topicError(d.Record.Topic, d.Err)
}

func (r *producerReport) printTotals() {
	r.printTotal(r.all, "")
	if steady := r.steady.Load(); steady != nil {
		r.printTotal(steady, " steady state")
	}
}

func (r *producerReport) printTotal(p *phase, name string) {
	t, elapsed := p.Total(), time.Since(p.start)
	at := func(percent float64) int64 {
		return t.Latency.Percentile(percent).Round(time.Millisecond).Milliseconds()
	}
	r.env.Printf("%d%s records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, "+
		"%d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n", t.Records, name, perSecond(float64(t.Records), elapsed), perSecond(mebibytes(t.Bytes), elapsed),
		inMillis(t.Latency.Mean()), inMillis(t.Latency.Max().Round(time.Millisecond)), at(50), at(95), at(99), at(99.9))
}

func inMillis(d time.Duration) float64 { return d.Seconds() * 1000 }

// mebibytes converts a size to the unit that Kafka's tools call MB.
func mebibytes(size int64) float64 { return float64(size) / (1 << 20) }

// perSecond returns a rate, or 0 if no time has passed.
func perSecond(amount float64, elapsed time.Duration) float64 {
	if elapsed <= 0 {
		return 0
	}
	return amount / elapsed.Seconds()
}
