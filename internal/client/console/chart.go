package console

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// The size of a chart's coordinate system. The style sheet stretches it, and the labels are HTML, so that text and lines keep
// their size on any screen.
const (
	chartWidth  = 720
	chartHeight = 200
)

// A chartUnit formats the values of a chart.
type chartUnit struct {
	value  func(float64) string
	axis   func(float64) string // for round values
	base   float64              // the ratio of one prefix to the next: 1000 or 1024
	finest float64              // the smallest step of the axis
	sum    bool                 // a partial value is a lower bound
}

func chartBytes(suffix string) chartUnit {
	return chartUnit{
		value: func(x float64) string { return human.Bytes(int64(math.Round(x))) + suffix },
		axis: func(x float64) string {
			return chartScaled(x, 1024, " B", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB")
		},
		base: 1024, finest: 1, sum: true,
	}
}

func chartCount(value func(float64) string) chartUnit {
	axis := func(x float64) string { return chartScaled(x, 1000, "", "k", "M", "G", "T", "P", "E") }
	return chartUnit{value: value, axis: axis, base: 1000, finest: 1, sum: true}
}

func chartMillis() chartUnit {
	return chartUnit{value: formatMillis, axis: func(x float64) string { return chartScaled(x, 1000, " ms", " s") }, base: 1000, finest: 0.1}
}

// formatMillis formats a latency with two or three digits.
func formatMillis(ms float64) string {
	switch {
	case ms < 0:
		return unknown
	case ms < 1:
		return fmt.Sprintf("%.2f ms", ms)
	case ms < 10:
		return fmt.Sprintf("%.1f ms", ms)
	case ms < 1000:
		return fmt.Sprintf("%.0f ms", ms)
	}
	return fmt.Sprintf("%.1f s", ms/1000)
}

// chartScaled formats a round value with the largest suffix that fits.
func chartScaled(x, base float64, suffixes ...string) string {
	if x == 0 {
		return "0"
	}
	for ; x >= base && len(suffixes) > 1; x /= base {
		suffixes = suffixes[1:]
	}
	return strconv.FormatFloat(math.Round(x*100)/100, 'f', -1, 64) + suffixes[0]
}

// scale returns a round step, and the number of steps, from one to four, that reach a peak.
func (u chartUnit) scale(peak float64) (step float64, steps int) {
	factors := []float64{1, 2, 5, 10, 20, 50, 100, 200, 500}
	if u.base == 1024 {
		factors = []float64{1, 2, 5, 10, 20, 50, 100, 256, 512}
	}
	for prefix := 1 / u.base; ; prefix *= u.base {
		for _, factor := range factors {
			if step = prefix * factor; step >= u.finest*0.99 && peak <= 4*step {
				return step, max(int(math.Ceil(peak/step)), 1)
			}
		}
	}
}

// A chartPoint holds the values of a chart's lines in one period. A negative value is unknown.
type chartPoint struct {
	end     time.Time
	length  time.Duration
	values  []float64
	partial bool
}

// A chart is the argument of the template "chart".
type chart struct {
	Title, Detail string
	Empty         string // replaces the lines if there are none
	Label         string // describes the chart to a screen reader
	Lines         []chartLine
	Grid          string      // path data
	X, Y          []string    // labels, evenly spaced from the left and from the top
	Times         []chartTime // replace X on a stale page
	Columns       []chartColumn
}

// A chartLine is one series. The first one of a chart is filled, so that color is not the only difference.
type chartLine struct {
	Name, Now, Peak     string // a value is empty if it is unknown
	Solid, Dashed, Area string // path data; partial values are dashed
}

// A chartColumn shows the values of a period to a pointer that rests on it.
type chartColumn struct {
	X, Width int
	Text     string
}

// A chartSpec describes a chart without its values.
type chartSpec struct {
	title, detail, empty string
	unit                 chartUnit
	lines                []string
}

// draw returns the chart of points, which are in order. Its time axis ends at now.
func (s chartSpec) draw(points []chartPoint, now time.Time) chart {
	c := chart{Title: s.title, Detail: s.detail, Empty: s.empty}
	peaks, peak := make([]float64, len(s.lines)), 0.0
	for i := range peaks {
		peaks[i] = -1
		for _, p := range points {
			peaks[i] = max(peaks[i], p.values[i])
		}
		peak = max(peak, peaks[i])
		if peaks[i] >= 0 {
			c.Empty = ""
		}
	}
	step, steps := s.unit.scale(peak)
	for i := steps; i >= 0; i-- {
		c.Y = append(c.Y, s.unit.axis(float64(i)*step))
		c.Grid += fmt.Sprintf("M0 %dH%d", chartHeight*i/steps, chartWidth)
	}
	window := chartWindow(0)
	if len(points) > 0 {
		window = chartWindow(now.Sub(points[0].end))
	}
	c.X = []string{chartAge(window), chartAge(window * 2 / 3), chartAge(window / 3), "now"}
	c.Times = chartTimes(window, now)
	x := func(t time.Time) int {
		return min(max(int(math.Round(chartWidth*(1-float64(now.Sub(t))/float64(window)))), 0), chartWidth)
	}
	y := func(v float64) int { return int(math.Round(chartHeight * (1 - v/(step*float64(steps))))) }

	c.Label = fmt.Sprintf("%s, from %s until %s.", s.title, c.Times[0].Text, c.Times[3].Text)
	for i, name := range s.lines {
		line := chartPaths(points, i, x, y)
		line.Name = name
		if n := len(points); n > 0 && points[n-1].values[i] >= 0 {
			line.Now = s.unit.text(points[n-1].values[i], points[n-1].partial)
		}
		if peaks[i] >= 0 {
			line.Peak = s.unit.text(peaks[i], line.Dashed != "") // a partial value may have been higher
			c.Label += fmt.Sprintf(" %s: peak %s.", name, line.Peak)
		}
		c.Lines = append(c.Lines, line)
	}
	c.Columns = s.columns(points, x)
	return c
}

func (u chartUnit) text(v float64, partial bool) string {
	switch {
	case v < 0:
		return unknown
	case partial && u.sum:
		return "≥ " + u.value(v)
	}
	return u.value(v)
}

func (s chartSpec) columns(points []chartPoint, x func(time.Time) int) (list []chartColumn) {
	left := 0
	for _, p := range points {
		var values strings.Builder
		for i, v := range p.values {
			if v >= 0 {
				values.WriteString("\n" + s.lines[i] + ": " + s.unit.text(v, p.partial))
			}
		}
		if from, to := max(left, x(p.end.Add(-p.length))), x(p.end); values.String() != "" && to > from {
			list, left = append(list, chartColumn{from, to - from, formatTime(p.end) + values.String()}), to
		}
	}
	return list
}

// chartPaths draws one line. It leaves a gap where a value is unknown or no point covers the time.
func chartPaths(points []chartPoint, line int, x func(time.Time) int, y func(float64) int) chartLine {
	var solid, dashed, area strings.Builder
	var last *strings.Builder // nil in a gap
	var fromX, fromY int
	closeArea := func() {
		if last != nil {
			fmt.Fprintf(&area, "V%dz", chartHeight)
		}
		last = nil
	}
	for i, p := range points {
		start := p.end.Add(-p.length)
		if p.values[line] < 0 || i > 0 && start.Sub(points[i-1].end) > time.Second {
			closeArea()
		}
		if p.values[line] < 0 {
			continue
		}
		toX, toY, path := x(p.end), y(p.values[line]), &solid
		if p.partial {
			path = &dashed
		}
		if last == nil {
			fromX, fromY = x(start), toY
			fmt.Fprintf(&area, "M%d %dV%d", fromX, chartHeight, fromY)
		}
		if path != last {
			fmt.Fprintf(path, "M%d %d", fromX, fromY)
		}
		segment := fmt.Sprintf("l%d %d", toX-fromX, toY-fromY)
		path.WriteString(segment)
		area.WriteString(segment)
		last, fromX, fromY = path, toX, toY
	}
	closeArea()
	if line > 0 {
		area.Reset()
	}
	return chartLine{Solid: solid.String(), Dashed: dashed.String(), Area: area.String()}
}

// chartWindow returns the length of the time axis for a history. Its thirds are round.
func chartWindow(history time.Duration) time.Duration {
	const m, h = time.Minute, time.Hour
	for _, window := range []time.Duration{3 * m, 6 * m, 15 * m, 30 * m, h, 3 * h, 6 * h, 12 * h, 24 * h, 72 * h} {
		if history <= window+window/100 {
			return window
		}
	}
	return 144 * h
}

// A chartTime is a label of a time axis.
type chartTime struct {
	At   time.Time
	Text string
}

// chartTimes returns the times of the four labels of a time axis.
func chartTimes(window time.Duration, end time.Time) (labels []chartTime) {
	layout := "15:04"
	if window > 12*time.Hour {
		layout = "Jan 2 15:04"
	}
	for third := range time.Duration(4) {
		at := end.Add(window * (third - 3) / 3)
		labels = append(labels, chartTime{at, at.UTC().Format(layout)})
	}
	labels[3].Text += " UTC"
	return labels
}

func chartAge(d time.Duration) string {
	switch {
	case d >= 24*time.Hour:
		return fmt.Sprintf("%d d ago", d/(24*time.Hour))
	case d%time.Hour == 0:
		return fmt.Sprintf("%d h ago", d/time.Hour)
	}
	return fmt.Sprintf("%d min ago", d/time.Minute)
}
