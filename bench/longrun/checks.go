//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

type status string

const (
	passed    status = "passed"
	failed    status = "FAILED"
	notJudged status = "not judged"
)

// A result is one line of the report.
type result struct {
	status        status
	check, detail string
	needsLongRun  bool // the check was not judged only because the run was too short
}

// exitCode returns 1 if a check has failed, and otherwise 2 if one was not judged. A trial may leave out the checks that
// need a long run.
func exitCode(results []result, trial bool) (code int) {
	for _, r := range results {
		switch {
		case r.status == failed:
			return 1
		case r.status == notJudged && !(trial && r.needsLongRun):
			code = 2
		}
	}
	return code
}

// A failure is an error that shows a fault of the cluster. Any other error means that the run cannot judge it.
type failure struct{ error }

func failf(format string, args ...any) error { return failure{fmt.Errorf(format, args...)} }

type period struct{ from, to time.Time }

func (p period) length() time.Duration { return p.to.Sub(p.from) }

// A stall is a time in which a producer had no acknowledgement for a partition.
type stall struct {
	producer string
	period
}

// An injection is a fault or an upgrade of a node. It ends when the harness has undone it, for example by starting the
// process again, and not when the cluster has recovered.
type injection struct {
	name string
	period
}

// A stallRule says that an injection explains the stalls that begin at most lead before it, and end at most window after
// it. The lead is needed because a stall counts from the last acknowledgement, which precedes the injection.
type stallRule struct{ lead, window time.Duration }

func (r stallRule) explain(s stall, injections []injection) (injection, bool) {
	for _, in := range slices.Backward(injections) {
		if !s.from.Before(in.from.Add(-r.lead)) && s.to.After(in.from) && !s.to.After(in.to.Add(r.window)) {
			return in, true
		}
	}
	return injection{}, false
}

// covered returns the part of the run in which a stall would count as explained.
func (r stallRule) covered(run period, injections []injection) float64 {
	var sum time.Duration
	end := run.from
	for _, in := range injections {
		from := slices.MaxFunc([]time.Time{in.from.Add(-r.lead), end}, time.Time.Compare)
		end = slices.MinFunc([]time.Time{in.to.Add(r.window), run.to}, time.Time.Compare)
		sum += max(0, end.Sub(from))
	}
	return float64(sum) / float64(max(1, run.length()))
}

// check lists each stall with the host's scheduling delay, which has no influence on the result.
func (r stallRule) check(run period, stalls []stall, injections []injection, samples []sample) result {
	var lines strings.Builder
	unexplained := 0
	for _, s := range stalls {
		in, ok := r.explain(s, injections)
		if !ok {
			in.name = "UNEXPLAINED"
			unexplained++
		}
		fmt.Fprintf(&lines, "\n    %s %5.1f s, host delay %v, %s: %s", s.from.Format(time.TimeOnly), s.length().Seconds(), hostDelay(samples, s.period), s.producer, in.name)
	}
	status := passed
	if unexplained > 0 {
		status = failed
	}
	return result{status: status, check: "stalls", detail: fmt.Sprintf("%d, of which %d unexplained; the windows of %d injections cover %.0f%% of the run; longest host delay %v%s",
		len(stalls), unexplained, len(injections), 100*r.covered(run, injections), hostDelay(samples, run), &lines)}
}

// hostDelay returns the longest scheduling delay in the sampling intervals that overlap p.
func hostDelay(samples []sample, p period) (longest time.Duration) {
	var last time.Time
	for _, s := range samples {
		if s.at.Before(p.from) {
			continue
		}
		if last.After(p.to) && s.at.After(last) {
			break
		}
		longest, last = max(longest, s.hostDelay), s.at
	}
	return longest
}

// A resource levels off if its median in the last third of the fault phase exceeds that in the middle third by at most
// growthLimit and its slack. The first third is the warm-up.
//
// Descriptors alternate between two levels, because each audit opens all segments for one to two minutes. Their median can be
// at either level, so the limit applies to both their lower and their upper quartile.
//
// The memory, threads and descriptors of a node that faults restart depend on how it last started, so its medians are not
// comparable. Its last median is compared with its largest earlier sample instead.
type resource struct {
	name  string
	unit  int64 // of the report
	slack int64
}

const (
	growthLimit  = 0.1
	minJudged    = time.Hour // the shortest fault phase in which resources are judged
	segmentBytes = 1 << 30
)

// The indexes of resources and of a sample's values.
const (
	residentBytes = iota
	anonymousBytes
	threads
	descriptors
	diskBytes
)

var resources = [...]resource{
	residentBytes:  {"rss", 1 << 20, 16 << 20},
	anonymousBytes: {"anonymous", 1 << 20, 16 << 20},
	threads:        {"threads in use", 1, 4},
	descriptors:    {"descriptors", 1, 16},
	diskBytes:      {"disk", 1 << 20, segmentBytes / 2}, // retention removes whole segments
}

// A quantile is a position in a sorted list.
type quantile struct {
	name    string
	percent int
}

var (
	lowerQuartile = quantile{"lower quartile", 25}
	median        = quantile{"median", 50}
	upperQuartile = quantile{"upper quartile", 75}
	peak          = quantile{"peak", 100}
)

// of returns 0 for an empty list.
func (q quantile) of(sorted []int64) int64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[min(len(sorted)*q.percent/100, len(sorted)-1)]
}

// sortedValues returns the known values of one resource of one subject between two times.
func sortedValues(samples []sample, subject string, index int, from, to time.Time) (values []int64) {
	for _, s := range samples {
		if s.subject == subject && s.values[index] >= 0 && !s.at.Before(from) && s.at.Before(to) {
			values = append(values, s.values[index])
		}
	}
	slices.Sort(values)
	return values
}

// levelsOff judges one resource of one subject. tooShort is the reason why the run is too short for it, or "".
func levelsOff(samples []sample, subject string, restarted bool, index int, phase period, tooShort string) result {
	res, third := resources[index], phase.length()/3
	r := result{status: notJudged, check: fmt.Sprint(subject, " ", res.name, " levels off")}
	if res.unit > 1 {
		r.check += " (MiB)"
	}
	lastFrom := phase.to.Add(-third)
	middle := sortedValues(samples, subject, index, lastFrom.Add(-third), lastFrom)
	last := sortedValues(samples, subject, index, lastFrom, phase.to)
	enough := min(len(middle), len(last)) > int(third/sampleInterval/2)

	var details []string
	grows := false
	compare := func(earlier []int64, before, after quantile) {
		base, value := before.of(earlier), after.of(last)
		limit := base + int64(growthLimit*float64(base)) + res.slack
		grows = grows || value > limit
		details = append(details, fmt.Sprintf("%s %d, then %s %d, limit %d", before.name, base/res.unit, after.name, value/res.unit, limit/res.unit))
	}
	switch {
	case restarted && index != diskBytes:
		compare(sortedValues(samples, subject, index, time.Time{}, lastFrom), peak, median)
	case index == descriptors:
		compare(middle, lowerQuartile, lowerQuartile)
		compare(middle, upperQuartile, upperQuartile)
	default:
		compare(middle, median, median)
	}
	r.detail = strings.Join(details, "; ")
	switch {
	case tooShort != "":
		r.detail, r.needsLongRun = r.detail+"; "+tooShort, true
	case !enough:
		r.detail += "; half of the samples are missing"
	case grows:
		r.status = failed
	default:
		r.status = passed
	}
	return r
}

// tooShort returns why a fault phase cannot show that a resource levels off, or "" if it can. written is the number of
// bytes in the topic with full-size segments.
func tooShort(index int, phase, retention time.Duration, written int64) string {
	switch {
	case phase < minJudged:
		return "needs a fault phase of an hour"
	case index == diskBytes && phase < 4*retention:
		return "needs a fault phase of four times the retention"
	case index == diskBytes && written < 6*segmentBytes:
		return "needs six full-size segments"
	}
	return ""
}

// happened is the result for something that must happen at least once if the run is long enough.
func happened(check string, seen bool, tooShort string) result {
	switch {
	case seen:
		return result{status: passed, check: check, detail: "observed"}
	case tooShort != "":
		return result{notJudged, check, "not observed; " + tooShort, true}
	}
	return result{status: failed, check: check, detail: "not observed"}
}
