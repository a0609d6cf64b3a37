package mirror

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
)

var copyMiB = flag.Int64("mib", 128, "size of the topic that is copied, after compression")

const copyPartitions = 8

// A cost is the time and the CPU time of copies.
type cost struct{ took, cpu time.Duration }

// measure adds the cost for a broker to get want bytes of the topic after begin.
func (c *cost) measure(n *node, want int64, begin func()) {
	began, used := time.Now(), n.cpu()
	begin()
	await(n.b, 5*time.Millisecond, func() error {
		if got := n.bytes("t"); got < want {
			return fmt.Errorf("the broker has %d of %d bytes", got, want)
		}
		return nil
	})
	c.took, c.cpu = c.took+time.Since(began), c.cpu+n.cpu()-used
}

// fill writes JSON records of about 1 KB with zstd, and returns their number.
func fill(source *node) (records int) {
	client := source.client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	defer client.Close()
	rng := rand.New(rand.NewPCG(1, 1))
	for source.bytes("t") < *copyMiB<<20 {
		batch := make([]*kgo.Record, 10_000)
		for i := range batch {
			value := []byte("{")
			for field := range 30 {
				value = fmt.Appendf(value, `"field%d":"value-%016x",`, field, rng.Uint64())
			}
			batch[i] = &kgo.Record{Key: fmt.Append(nil, i), Value: append(value, `"last":true}`...)}
		}
		check(source.b, client.ProduceSync(source.b.Context(), batch...).FirstErr())
		records += len(batch)
	}
	return records
}

// BenchmarkFirstCopy alternates between a new follower, a mirror, a program that consumes and produces, and MirrorMaker 2. The CPU
// time is that of the broker that receives the records, and of the program that sends them.
func BenchmarkFirstCopy(b *testing.B) {
	binary, controller, address := build(b), freeAddress(b), freeAddress(b)
	quorum := []string{"controller.listener.names=C", "controller.quorum.voters=1@" + controller}
	source := start(b, binary, address, append(quorum, "node.id=1", "process.roles=broker,controller", "listeners=PLAINTEXT://"+address+",C://"+controller)...)
	source.createTopic("t", copyPartitions)
	records, size := fill(source), source.bytes("t")
	second := start(b, binary, freeAddress(b), append(quorum, "node.id=2", "process.roles=broker")...)
	assign := func(replicas ...int32) {
		var req kadm.AlterPartitionAssignmentsReq
		for p := range int32(copyPartitions) {
			req.Assign("t", p, replicas)
		}
		await(b, 20*time.Millisecond, func() error {
			resp, err := kadm.NewClient(source.client()).AlterPartitionAssignments(b.Context(), req)
			check(b, err)
			return resp.Error()
		})
	}
	var follower, mirror, loop cost
	var mirrorMaker time.Duration
	for b.Loop() {
		follower.measure(second, size, func() { assign(1, 2) })
		assign(1)
		time.Sleep(2 * time.Second) // for the deletion

		target := start(b, binary, freeAddress(b))
		mirror.measure(target, size, func() { target.mirror(address) })
		target.stop()

		target = start(b, binary, freeAddress(b))
		target.createTopic("t", copyPartitions)
		var own time.Duration
		loop.measure(target, 0, func() { own = cputime.Of(func() { relay(source, target, records) }) })
		loop.cpu += own
		target.stop()

		if *mirrorMakerPath != "" {
			target = start(b, binary, freeAddress(b))
			mirrorMaker += runMirrorMaker(source, target, records)
			target.stop()
		}
	}
	if mirrorMaker > 0 {
		b.ReportMetric(mirror.cpu.Seconds()/mirrorMaker.Seconds(), "cpu/mirrormaker")
	}
	b.ReportMetric(float64(size)*float64(b.N)/(1<<20)/mirror.took.Seconds(), "MiB/s")
	b.ReportMetric(follower.took.Seconds()/mirror.took.Seconds(), "throughput/follower")
	b.ReportMetric(mirror.cpu.Seconds()/follower.cpu.Seconds(), "cpu/follower")
	b.ReportMetric(mirror.cpu.Seconds()/loop.cpu.Seconds(), "cpu/loop")
}

// relay consumes records and produces them again, as MirrorMaker does.
func relay(source, target *node, records int) {
	consumer := source.client(kgo.ConsumeTopics("t"))
	defer consumer.Close()
	producer := target.client(kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	for records > 0 {
		fetches := consumer.PollFetches(source.b.Context())
		check(source.b, fetches.Err())
		check(source.b, producer.ProduceSync(source.b.Context(), fetches.Records()...).FirstErr())
		records -= fetches.NumRecords()
	}
}
