package cleaner

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/compaction"
)

// A ProgressReport is a snapshot of a cleaning's progress with an estimate of the remaining work.
type ProgressReport struct {
	Phase          string // map or rewrite
	MapBytes       int64
	MapTotal       int64
	ReadBytes      int64
	ReadTotal      int64
	WrittenBytes   int64
	Records        int64
	ElapsedMs      int64
	BytesPerSecond float64 // read rate over both phases
	RemainingMs    int64   // -1 if not known yet
	Forced         bool
}

// reportProgress computes a report from the counters, the plan and the elapsed time. The totals are too high if the
// offset map fills up, because the round then ends early.
func reportProgress(p *compaction.Progress, plan *compaction.Plan, elapsed time.Duration) ProgressReport {
	r := ProgressReport{
		Phase:        "map",
		MapBytes:     p.MapBytes.Load(),
		MapTotal:     plan.DirtyBytes,
		ReadBytes:    p.ReadBytes.Load(),
		ReadTotal:    plan.CleanedBytes + plan.DirtyBytes,
		WrittenBytes: p.WrittenBytes.Load(),
		Records:      p.Records.Load(),
		ElapsedMs:    elapsed.Milliseconds(),
		RemainingMs:  -1,
	}
	if r.ReadBytes > 0 {
		r.Phase = "rewrite"
		r.MapTotal = r.MapBytes // the map is complete, even if it has filled up early
	}
	done := r.MapBytes + r.ReadBytes
	total := r.MapTotal + r.ReadTotal
	if elapsed > 0 && done > 0 {
		r.BytesPerSecond = float64(done) / elapsed.Seconds()
		r.RemainingMs = int64(float64(max(total-done, 0)) / r.BytesPerSecond * 1000)
	}
	return r
}

// Done returns the completed fraction, from 0 to 1.
func (r *ProgressReport) Done() float64 {
	total := r.MapTotal + r.ReadTotal
	if total == 0 {
		return 0
	}
	return min(float64(r.MapBytes+r.ReadBytes)/float64(total), 1)
}
