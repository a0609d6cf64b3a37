package human

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

// ISODurationMillis parses an ISO 8601 duration such as P1DT2H or PT0.5S, as Java's Duration.parse does, and returns it
// in milliseconds.
func ISODurationMillis(text string) (ms int64, ok bool) {
	const number = `([-+]?\d+)`
	m := regexp.MustCompile(`^([-+]?)P(?:` + number + `D)?(T(?:` + number + `H)?(?:` + number + `M)?(?:([-+]?\d+(?:[.,]\d{0,9})?)S)?)?$`).
		FindStringSubmatch(strings.ToUpper(text))
	if m == nil || m[3] == "T" || m[2]+m[3] == "" {
		return 0, false
	}
	var millis float64
	for i, part := range []string{m[2], m[4], m[5], m[6]} {
		n, _ := strconv.ParseFloat(strings.Replace(part, ",", ".", 1), 64) // 0 for a part that is absent
		millis += math.Round(n * [...]float64{86_400_000, 3_600_000, 60_000, 1000}[i])
	}
	if !(math.Abs(millis) < 1<<62) {
		return 0, false
	}
	if m[1] == "-" {
		millis = -millis
	}
	return int64(millis), true
}
