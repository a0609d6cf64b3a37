package kafkatools_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/console"
)

func wantLines(t *testing.T, got string, patterns ...string) {
	t.Helper()
	if want := "^" + strings.Join(patterns, "\n") + "\n$"; !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestPerfTests(t *testing.T) {
	const (
		window = `\d+ records sent, \d+\.\d records/sec \(0\.\d\d MB/sec\), \d+\.\d ms avg latency, \d+\.\d ms max latency\.`
		total  = ` records sent, 1\d\.\d{6} records/sec \(0\.\d\d MB/sec\), \d+\.\d\d ms avg latency, \d+\.00 ms max latency, ` +
			`\d+ ms 50th, \d+ ms 95th, \d+ ms 99th, \d+ ms 99\.9th\.`
		rates = `\d+\.\d{4}, \d+, \d+, \d+\.\d{4}, \d+\.\d{4}`
	)
	withCluster(t, 1, "", func(f *fixture) {
		// The records exceed batch.size.
		wantLines(f.T, f.Succeeds(console.ProducerPerfTest, "@ --topic t --num-records 64 --record-size 32768 --throughput 10 --warmup-records 30 --reporting-interval 2000"),
			`Warmup first 30 records\..*`, window, `In steady state\.`, window, "64"+total, "34 steady state"+total)

		consume := "@ --topic t --group g --date-format yyyy --num-records "
		wantLines(f.T, f.Succeeds(console.ConsumerPerfTest, consume+"32"), `start\.time, end\.time, .*, fetch\.nMsg\.sec`, `2000, 2000, 1\.0000, \d+\.\d{4}, 32, `+rates)
		wantLines(f.T, f.Succeeds(console.ConsumerPerfTest, consume+"100 --hide-header"),
			`WARNING: Exiting before .* timeout \(10000 ms\) .*`, `2000, 2000, 1\.0000, 0\.\d{4}, 32, `+rates)
		wantLines(f.T, f.Succeeds(console.ConsumerPerfTest, "@ --include t|u --messages 1 --show-detailed-stats --reporting-interval 100 --date-format yy "+
			"--command-property fetch.min.bytes=9000000 --fetch-size 9000000"), // the fetch takes 500 ms
			`Warning: --messages .*`, `time, threadId, .*`, `00, 0, 0\.0312, \d+\.\d{4}, 1, `+rates)
	})
}

func TestProducerPerfTestCommitsKeyedRecords(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.Succeeds(console.ProducerPerfTest, "@ --topic t --num-records 5 --payload-monotonic --throughput 1 --key-distribution range --record-key-range 2 --transaction-duration-ms 1500")
		f.Prints(console.Consumer, "@ --topic t --partition 0 --offset 0 --timeout-ms 1000 --isolation-level read_committed --formatter-property print.key=true "+
			"--formatter-property print.offset=true", "Offset:0\t0\t0\nOffset:1\t1\t1\nOffset:2\t0\t2\nOffset:4\t1\t3\nOffset:5\t0\t4\n")
	})
}

func TestPerfTestsReportSettingsWithoutEffect(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		_, stderr, _ := f.Run(console.ProducerPerfTest, "@ --topic t --num-records 1 --record-size 1 --throughput -1 --print-metrics "+
			"--command-property acks=1 lingr.ms=3 security.protocol=PLAINTEXT --command-property compression.type=lz4 compression.lz4.level=3")
		wantLines(f.T, stderr, `.*no effect in gregor's tool: compression\.lz4\.level, lingr\.ms`, `.*--print-metrics has no effect.*`)
		_, stderr, _ = f.Run(console.ConsumerPerfTest, "@ --topic t --num-records 1 --command-property max.poll.records=1 --command-property group.id=g")
		wantLines(f.T, stderr, `.*group\.id has no effect.*`, `.*no effect in gregor's tool: max\.poll\.records`)
	})
}
