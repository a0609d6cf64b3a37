package render

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin/loadgen"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// BenchSetup returns one line about the topic of a benchmark.
func BenchSetup(s loadgen.Setup) string {
	return fmt.Sprintf("%s, %s, replication factor %d", s.Topic, human.Count(s.Partitions, "partition"), s.ReplicationFactor)
}

// BenchProgress returns one line about the last second of a benchmark.
func BenchProgress(p loadgen.Progress) string {
	line := fmt.Sprintf("%v: %s records/s, %s/s", p.Elapsed.Round(time.Second), decimal(p.Produced.RecordsPerSecond), human.Bytes(int64(p.Produced.BytesPerSecond)))
	if l := p.Produced.Latency; l != nil {
		line += ", p99 " + decimal(l.P99) + " ms"
	}
	if l := p.Consumed.Latency; l != nil {
		line += ", end to end " + decimal(l.P99) + " ms"
	}
	return line
}

// Bench returns the load of a benchmark, its throughput and latencies, and the result of its check.
func Bench(r *loadgen.Result) string {
	rate := "the maximum rate"
	if r.Rate != nil {
		rate = fmt.Sprintf("%.9g records/s", *r.Rate)
	}
	head := fmt.Sprintf("Topic: %s\nLoad:  %s, %s of %s each, compression %s, acks=%s, %s, %s\n\n", BenchSetup(r.Setup), rate,
		human.Bytes(r.RecordSize), r.Payload, r.Compression, r.Acks, human.Count(r.Producers, "producer"), human.Count(r.Consumers, "consumer"))

	flows := [][]string{{"THROUGHPUT", "RECORDS", "SECONDS", "RECORDS/S", "SIZE/S"}, flowRow("produced", &r.Produced)}
	latencies := appendLatency([][]string{{"LATENCY (ms)", "P50", "P95", "P99", "P99.9", "MAX"}}, "produce", r.Produced.Latency)
	if r.Consumed != nil {
		flows = append(flows, flowRow("consumed", r.Consumed))
		latencies = appendLatency(latencies, "end to end", r.Consumed.Latency)
	}
	latencies = appendLatency(latencies, "send delay", r.SendDelay)
	return head + Align(flows) + "\n" + Align(latencies) + "\n" + arrivalCheck(r.Check) + lines(r.Warnings, func(w string) string { return "Warning: " + w })
}

func flowRow(name string, f *loadgen.Flow) []string {
	return []string{name, strconv.FormatInt(f.Records, 10), decimal(f.Seconds), decimal(f.RecordsPerSecond), human.Bytes(int64(f.BytesPerSecond))}
}

func appendLatency(rows [][]string, name string, l *loadgen.Latency) [][]string {
	if l == nil {
		return rows
	}
	return append(rows, []string{name, decimal(l.P50), decimal(l.P95), decimal(l.P99), decimal(l.P999), decimal(l.Max)})
}

// decimal formats a number with two decimals below 10, one below 100, and none above.
func decimal(v float64) string {
	switch {
	case v < 9.995:
		return fmt.Sprintf("%.2f", v)
	case v < 99.95:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

func arrivalCheck(c loadgen.Check) string {
	text := "Check: " + string(c.Status)
	if c.Reason != "" {
		text += ", because " + c.Reason
	}
	if c.Status == loadgen.Skipped {
		return text + "\n"
	}
	counts := []string{fmt.Sprintf("%s verified, %d missing, %d duplicated, %d reordered", human.Count(c.Verified, "record"), c.Missing, c.Duplicated, c.Reordered)}
	for _, rare := range []struct {
		n    int64
		what string
	}{{c.Misplaced, "at another offset"}, {c.Corrupt, "corrupt"}, {c.Truncated, "lost after they were read"}, {c.Unverified, "unverified"}} {
		if rare.n > 0 {
			counts = append(counts, fmt.Sprint(rare.n, " ", rare.what))
		}
	}
	return text + "; " + strings.Join(counts, ", ") + "\n"
}
