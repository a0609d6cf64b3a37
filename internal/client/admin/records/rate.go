package records

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A Rate limits how fast records are sent. The zero value is no limit.
type Rate struct {
	PerSecond float64
	Bytes     bool // PerSecond counts the bytes of keys, values and headers instead of records
}

// ParseRate reads a number of records ("100") or a size ("10MB", "1MiB"), per second unless "/m" or "/h" follows.
func ParseRate(text string) (Rate, error) {
	amount, per, _ := strings.Cut(strings.ToLower(strings.ReplaceAll(text, " ", "")), "/")
	number := strings.TrimRight(amount, "kmgib")
	unit := amount[len(number):]
	n, err := strconv.ParseFloat(number, 64)
	n *= map[string]float64{"": 1, "b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30}[unit]
	n /= map[string]float64{"": 1, "s": 1, "sec": 1, "m": 60, "min": 60, "h": 3600}[per]
	if valid := err == nil && n > 0 && !math.IsInf(n, 0); !valid {
		return Rate{}, fmt.Errorf("rate %q: want records per second (100, 0.5, 30/m) or a size per second (10MB, 1MiB/s)", text)
	}
	return Rate{PerSecond: n, Bytes: unit != ""}, nil
}

// catchUpMax limits the burst after a pause in the input. It also makes up for sleeps that last longer than requested.
const catchUpMax = 20 * time.Millisecond

// A pacer spaces records evenly at a rate.
type pacer struct {
	rate Rate
	due  time.Time // of the next record
}

// wait blocks until r may be sent, or ctx ends.
func (p *pacer) wait(ctx context.Context, r *kgo.Record) {
	if p.rate.PerSecond == 0 {
		return
	}
	now := time.Now()
	if now.Sub(p.due) > catchUpMax {
		p.due = now
	}
	_ = backoff.Sleep(ctx, p.due.Sub(now))
	cost := 1.0
	if p.rate.Bytes {
		cost = float64(size(r))
	}
	p.due = p.due.Add(time.Duration(min(cost/p.rate.PerSecond*float64(time.Second), math.MaxInt64/2)))
}

// size returns the number of bytes in the key, the value and the headers.
func size(r *kgo.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
