//go:build linux

package main

import (
	"math"
	"testing"
	"time"
)

func TestServersReportTheHighestCommonRate(t *testing.T) {
	commonSteps := math.MaxInt
	search := func(lateFrom, missingFrom int) []productionRun {
		return searchRate(200, func(rate int) productionRun {
			times := []time.Duration{time.Duration(rate) * time.Microsecond}
			if rate >= lateFrom {
				times[0] += sustainedLatency
			}
			return productionRun{rate: rate, roundTrip: zoneRoundTrip, complete: rate < missingFrom, produced: times, consumed: times}
		})
	}
	check := func(sustained []productionRun, highest float64, others func()) {
		got := map[string]float64{}
		reportCommonRate(&cluster{commonSteps: &commonSteps, endTurn: others, report: func(figure, _ string, value float64) { got[figure] = value }}, sustained)
		if got["highest sustained rate, in steps of a factor of 2"] != highest ||
			got["highest common rate, 800 records/s, 2 ms between brokers: end-to-end latency, p99"] != 0.8 {
			t.Errorf("got %v, want a highest rate of %v and the figures of 800 records/s", got, highest)
		}
	}
	check(search(20_000, 5000), 3200, func() { check(search(1000, 20_000), 800, func() {}) })
}
