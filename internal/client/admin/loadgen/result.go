package loadgen

import (
	"fmt"
	"math"
	"time"
)

// A Setup describes the topic and the load of a run.
type Setup struct {
	Topic             string   `json:"topic"`
	Partitions        int      `json:"partitions"`
	ReplicationFactor int      `json:"replicationFactor"`
	Producers         int      `json:"producers"`
	Consumers         int      `json:"consumers"`
	RecordSize        int64    `json:"recordSize"`
	Payload           string   `json:"payload"`
	Compression       string   `json:"compression"`
	Acks              string   `json:"acks"`
	LingerMs          float64  `json:"lingerMs"`
	BatchSize         int64    `json:"batchSize"`
	Rate              *float64 `json:"rate"` // records per second; nil for the maximum
}

// Progress describes the last second of a run.
type Progress struct {
	Elapsed            time.Duration
	Produced, Consumed Flow
}

// A Result is what a run has measured.
type Result struct {
	Setup
	Produced Flow  `json:"produced"` // acknowledged records, with the time until the acknowledgement
	Consumed *Flow `json:"consumed"` // with the end-to-end latency; nil without consumers

	// SendDelay is the part of both latencies that passed before a record reached the client. It is nil at the maximum rate.
	SendDelay *Latency `json:"sendDelayMs"`

	Unacknowledged int64 `json:"unacknowledged"` // sent, and then rejected or abandoned
	RateReached    *bool `json:"rateReached"`    // nil at the maximum rate
	Check          Check `json:"check"`

	Complete     bool     `json:"complete"` // neither an interrupt nor an error has ended the run
	TopicDeleted bool     `json:"topicDeleted"`
	Warnings     []string `json:"warnings"`
}

// A Flow is the throughput and latency of records. Sizes are those of the values before compression.
type Flow struct {
	Records          int64    `json:"records"`
	Bytes            int64    `json:"bytes"`
	Seconds          float64  `json:"seconds"`
	RecordsPerSecond float64  `json:"recordsPerSecond"`
	BytesPerSecond   float64  `json:"bytesPerSecond"`
	Latency          *Latency `json:"latencyMs"` // from the time at which a record was due; nil without records
}

func newFlow(t *Tally, elapsed time.Duration) Flow {
	seconds := max(elapsed, time.Microsecond).Seconds()
	return Flow{
		Records: t.Records, Bytes: t.Bytes, Seconds: round(seconds), Latency: newLatency(&t.Latency),
		RecordsPerSecond: round(float64(t.Records) / seconds), BytesPerSecond: math.Round(float64(t.Bytes) / seconds),
	}
}

// A Latency summarizes a Histogram, in milliseconds.
type Latency struct {
	Mean float64 `json:"mean"`
	P50  float64 `json:"p50"`
	P95  float64 `json:"p95"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p999"`
	Max  float64 `json:"max"`
}

func newLatency(h *Histogram) *Latency {
	if h.count == 0 {
		return nil
	}
	p := func(percent float64) float64 { return millis(h.Percentile(percent)) }
	return &Latency{millis(h.Mean()), p(50), p(95), p(99), p(99.9), millis(h.Max())}
}

func millis(d time.Duration) float64 { return round(d.Seconds() * 1000) }

func round(v float64) float64 { return math.Round(v*1000) / 1000 }

// A Status is the result of the arrival check.
type Status string

// The results of the arrival check.
const (
	Passed  Status = "passed"
	Failed  Status = "failed"
	Unknown Status = "unknown" // it found no error, but could not finish
	Skipped Status = "skipped" // the options rule it out
)

// A Check says whether every acknowledged record has arrived.
type Check struct {
	Status Status `json:"status"`
	Reason string `json:"reason,omitempty"` // for Unknown and Skipped
	Counts
}

// newCheck evaluates the counts. unfinished is the number of partitions whose end marker was not read.
func newCheck(o Options, c Counts, unfinished int) Check {
	idempotent := o.Acks == "all" // otherwise a retry may duplicate and reorder records
	switch {
	case o.Consumers == 0:
		return Check{Status: Skipped, Reason: "there are no consumers"}
	case o.Acks == "0":
		return Check{Status: Skipped, Reason: "no record is acknowledged with acks=0"}
	case c.Missing+c.Misplaced+c.Corrupt+c.Truncated > 0, idempotent && c.Duplicated+c.Reordered > 0:
		return Check{Status: Failed, Counts: c}
	case unfinished > 0:
		return Check{Unknown, fmt.Sprintf("%d of the partitions could not be read to the end", unfinished), c}
	case c.Verified == 0:
		return Check{Unknown, "no record was acknowledged", c}
	}
	return Check{Status: Passed, Counts: c}
}

// keptUp reports whether the acknowledgements have followed a schedule of some length. lag is the time by which the last one
// was later than the shortest latency explains.
func keptUp(length, lag time.Duration) bool { return lag <= max(length/50, overrunMax) }
