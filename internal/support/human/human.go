// Package human formats sizes, durations and untrusted text for display.
package human

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Bytes formats a size in the largest binary unit in which it is at least 1, as in "999 B" or "1.5 KiB".
// go-humanize counts digits, not decimals, so it would print 12.4 GiB as "12 GiB".
func Bytes(n int64) string {
	if n < 1<<10 {
		return fmt.Sprintf("%d B", n)
	}
	units := []string{"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	x, i := float64(n)/1024, 0
	for ; x >= 1024 && i < len(units)-1; i++ {
		x /= 1024
	}
	return fmt.Sprintf("%.1f %s", x, units[i])
}

// ParseBytes parses a size such as 4096, 10MB or 1.5GiB. KB, MB, GB and TB are powers of 1000, and KiB, MiB, GiB and TiB
// are powers of 1024. The B may be left out. go-humanize would read 1,5GB as 15 GB.
func ParseBytes(text string) (int64, error) {
	number, base := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(text)), "b"), 1000.0
	if rest, ok := strings.CutSuffix(number, "i"); ok {
		number, base = rest, 1024
	}
	power := 0
	if number != "" {
		power = strings.IndexByte("kmgt", number[len(number)-1]) + 1
	}
	if power > 0 {
		number = number[:len(number)-1]
	}
	x, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	x *= math.Pow(base, float64(power))
	if err != nil || !(x >= 0 && x < math.MaxInt64) || power == 0 && (base != 1000 || x != math.Trunc(x)) {
		return 0, fmt.Errorf("invalid size %q: want a number of bytes, or a size such as 10MB or 1.5GiB", text)
	}
	return int64(math.Round(x)), nil
}

// Duration formats a duration in its one or two largest units, as in "2ms", "1m30s", "3h20m" or "1d1h".
func Duration(d time.Duration) string {
	switch {
	case d <= 0:
		return "0s"
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	}
	days, rest := d/(24*time.Hour), d%(24*time.Hour)
	if days == 0 {
		return fmt.Sprintf("%dh%dm", rest/time.Hour, rest%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%dd%dh", days, rest/time.Hour)
}

// Ago formats the age of an event, as in "1m30s ago".
func Ago(d time.Duration) string {
	if d < 0 {
		return "in the future"
	}
	return Duration(d) + " ago"
}
