package timeseries

import (
	"slices"
	"time"
)

const (
	// ForecastBasisMin is the shortest time series from which a forecast is made. It is three times the default of
	// log.retention.check.interval.ms.
	ForecastBasisMin = 15 * time.Minute

	// ForecastMax is the longest time that a forecast states.
	ForecastMax = 365 * 24 * time.Hour

	// trendParts is the number of parts of a period whose peaks a trend compares.
	trendParts = 4
)

// A Trend is the direction in which the use of a disk develops.
type Trend string

// The trends.
const (
	TooEarly Trend = "too-early" // the time series is shorter than ForecastBasisMin
	Steady   Trend = "steady"    // the peaks of the use do not keep rising
	Growing  Trend = "growing"
)

// A Forecast says when a disk is full if its use keeps growing as it has.
type Forecast struct {
	Trend         Trend   `json:"trend"`
	BasisSeconds  int64   `json:"basisSeconds"`   // the length of the time series that the forecast uses
	Growth        float64 `json:"bytesPerSecond"` // 0 unless the trend is Growing
	FullInSeconds int64   `json:"fullInSeconds"`  // until the reserve is reached; Unknown without growth or beyond ForecastMax
}

// A level is the free space at a time, which is in seconds since the start of the time series.
type level struct{ at, free float64 }

// Forecast extrapolates the use of the disk.
//
// Retention makes the use a sawtooth, and a disk becomes full at a peak. The forecast therefore follows the peaks. It uses the
// whole time series, unless a more recent period grows much faster, and by more than retention has repeatedly freed.
func (d *Disk) Forecast() Forecast {
	var levels []level
	for i, free := range d.Free {
		if free >= 0 {
			levels = append(levels, level{float64(i) * d.Step().Seconds(), float64(free)})
		}
	}
	f := Forecast{Trend: TooEarly, BasisSeconds: int64(span(levels)), FullInSeconds: Unknown}
	least := 2 * typicalRise(levels) // a peak that was measured is up to one rise below the real one
	var peak level
	for part := levels; len(part) >= 2*trendParts && span(part) >= ForecastBasisMin.Seconds(); part = part[len(part)/2:] {
		if f.Trend == TooEarly {
			f.Trend = Steady
		}
		if rate, last := growth(part, least); rate > 1.5*f.Growth {
			f.Trend, f.Growth, f.BasisSeconds, peak = Growing, rate, int64(span(part)), last
		}
		least = max(least, 2*repeatedDrop(levels))
	}
	if f.Trend == Growing {
		if seconds := max(peak.free-float64(d.Reserve), 0) / f.Growth; seconds <= ForecastMax.Seconds() {
			f.FullInSeconds = int64(seconds)
		}
		f.Growth = Round(f.Growth)
	}
	return f
}

func span(levels []level) float64 {
	if len(levels) == 0 {
		return 0
	}
	return levels[len(levels)-1].at - levels[0].at
}

// growth returns the bytes per second by which the peaks of a period rise, and the last peak. The rate is the median of the
// rates between the parts, so that one jump does not count. It is 0 unless each peak is higher than the one before, and the
// last is more than least above the first.
func growth(levels []level, least float64) (rate float64, last level) {
	var first level
	var rates []float64
	for i := range trendParts {
		part := levels[i*len(levels)/trendParts : (i+1)*len(levels)/trendParts]
		peak := part[0]
		for _, l := range part {
			if l.free <= peak.free {
				peak = l
			}
		}
		if i == 0 {
			first = peak
		} else {
			rates = append(rates, (last.free-peak.free)/(peak.at-last.at))
		}
		last = peak
	}
	slices.Sort(rates)
	if rates[0] <= 0 || first.free-last.free <= least {
		return 0, last
	}
	return rates[len(rates)/2], last
}

// typicalRise returns the median increase of the use from one level to the next, or 0 if the use mostly does not increase.
func typicalRise(levels []level) float64 {
	rises := []float64{0}
	for i := 1; i < len(levels); i++ {
		rises = append(rises, max(levels[i-1].free-levels[i].free, 0))
	}
	slices.Sort(rises)
	return rises[len(rises)/2]
}

// repeatedDrop returns the second largest decrease of the use. The largest may be a single event, such as a deleted topic.
func repeatedDrop(levels []level) float64 {
	drops := []float64{0, 0}
	for i := 1; i < len(levels); i++ {
		if freed := levels[i].free - levels[i-1].free; freed > 0 {
			drops[len(drops)-1] += freed
		} else {
			drops = append(drops, 0)
		}
	}
	slices.Sort(drops)
	return drops[len(drops)-2]
}
