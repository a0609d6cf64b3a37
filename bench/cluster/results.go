//go:build linux

package main

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strconv"
	"strings"
)

// results holds the figures of a run, in the order in which they were first reported.
type results struct {
	servers []string
	rows    []row
}

// A row is one figure with its value for each server, or NaN where a server has none.
type row struct {
	measurement, figure, unit string
	values                    []float64
}

// ratio is the unit of a figure that compares two others.
const ratio = "ratio"

func (r *results) add(measurement, figure, unit string, server int, value float64) {
	i := slices.IndexFunc(r.rows, func(x row) bool { return x.measurement == measurement && x.figure == figure })
	if i < 0 {
		i = len(r.rows)
		r.rows = append(r.rows, row{measurement, figure, unit, slices.Repeat([]float64{math.NaN()}, len(r.servers))})
	}
	r.rows[i].values[server] = value
}

// formatValue rounds to three significant digits, without an exponent.
func formatValue(v float64) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64)
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}

// table returns the figures as Markdown. Each server after the first also shows its ratio to the first.
func (r *results) table() string {
	var b strings.Builder
	fmt.Fprintf(&b, "| `-what` | figure | unit | %s |\n|---|---|---|%s\n", strings.Join(r.servers, " | "), strings.Repeat("--:|", len(r.servers)))
	for _, x := range r.rows {
		fmt.Fprintf(&b, "| %s | %s | %s |", x.measurement, x.figure, x.unit)
		for i, v := range x.values {
			if !math.IsNaN(v) {
				fmt.Fprintf(&b, " %s", formatValue(v))
			}
			if i > 0 && !math.IsNaN(v) && x.values[0] > 0 && x.unit != ratio {
				fmt.Fprintf(&b, " (%sx)", formatValue(math.Round(v/x.values[0]*100)/100))
			}
			b.WriteString(" |")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// chart draws the figures of the measurements as an SVG bar chart. Each figure has its own linear scale. Ratios and
// rates are left out, because a shorter bar would not be better.
func (r *results) chart(measurements ...string) string {
	const barsWidth, barHeight, gap, top, characterWidth = 380, 16, 12, 40, 7
	colors := []string{"#1a7f64", "#8c959f", "#bf8700", "#8250df"}
	rows := slices.DeleteFunc(slices.Clone(r.rows), func(x row) bool {
		return !slices.Contains(measurements, x.measurement) || slices.Contains([]string{ratio, "MB/s", "per second"}, x.unit)
	})
	left := 310
	for _, x := range rows {
		left = max(left, characterWidth*len(x.figure))
	}
	var body strings.Builder
	width, y, drawn := left+barsWidth+130, top, make([]bool, len(r.servers))
	for _, x := range rows {
		present := slices.DeleteFunc(slices.Clone(x.values), math.IsNaN)
		fmt.Fprintf(&body, `<text x="%d" y="%d" text-anchor="end">%s</text>`+"\n", left-10, y+len(present)*barHeight/2+4, html.EscapeString(x.figure))
		for i, v := range x.values {
			if math.IsNaN(v) {
				continue
			}
			length := 1.0 // keeps a very small value visible
			if v > 0 {
				length = max(length, barsWidth*v/slices.Max(present))
			}
			fmt.Fprintf(&body, `<rect x="%d" y="%d" width="%.0f" height="%d" fill="%s"/>`, left, y, length, barHeight-2, colors[i%len(colors)])
			fmt.Fprintf(&body, `<text x="%.0f" y="%d">%s</text>`+"\n", float64(left)+length+6, y+barHeight-4, html.EscapeString(formatValue(v)+" "+x.unit))
			y, drawn[i] = y+barHeight, true
		}
		y += gap
	}
	fmt.Fprintf(&body, `<text x="%d" y="22" text-anchor="end" font-weight="bold">Shorter is better</text>`+"\n", left-10)
	for i, name := range r.servers {
		if drawn[i] {
			fmt.Fprintf(&body, `<rect x="%d" y="11" width="14" height="14" fill="%s"/><text x="%d" y="22">%s</text>`+"\n", left, colors[i%len(colors)], left+20, html.EscapeString(name))
			left += 110
		}
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%%" height="100%%" fill="#fff"/>
%s</svg>
`, width, y, &body)
}
