package config

import (
	"math"
	"strconv"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/support/lazy"
)

// trim removes leading and trailing ASCII spaces and control characters, as Java's String.trim does.
func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return r <= ' ' })
}

// parseInteger parses an integer as Java's parseInt and parseLong do: with an optional sign, in the decimal digits of any
// script.
func parseInteger(text string, bits int) (int64, error) {
	return strconv.ParseInt(strings.Map(asciiDigit, trim(text)), 10, bits)
}

// asciiDigit maps a decimal digit of the Basic Multilingual Plane, which fits one Java char, to '0' through '9'. It
// returns any other rune unchanged.
func asciiDigit(r rune) rune {
	if r < 0x80 {
		return r
	}
	for _, digits := range unicode.Nd.R16 { // each range holds the ten digits of one or more scripts
		if rune(digits.Lo) <= r && r <= rune(digits.Hi) {
			return '0' + (r-rune(digits.Lo))%10
		}
	}
	return r
}

// javaDouble matches what Double.parseDouble accepts, except NaN.
var javaDouble = lazy.Regexp(`^[+-]?(Infinity|` +
	`([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?[fFdD]?|` +
	`0[xX]([0-9a-fA-F]+\.?[0-9a-fA-F]*|\.[0-9a-fA-F]+)[pP][+-]?[0-9]+[fFdD]?)$`)

// parseJavaDouble parses a number as Double.parseDouble does: "0.5f" and "0x1p-1" are valid, and an overflow yields
// infinity. It rejects NaN, which would pass every range check.
func parseJavaDouble(text string) (float64, bool) {
	text = trim(text)
	if !javaDouble().MatchString(text) {
		return 0, false
	}
	x, err := strconv.ParseFloat(strings.TrimRight(text, "fFdD"), 64)
	return x, err == nil || math.IsInf(x, 0)
}

// formatDouble writes x as Java's Double.toString does.
func formatDouble(x float64) string {
	switch abs := math.Abs(x); {
	case math.IsInf(x, 0):
		return strings.TrimPrefix(strconv.FormatFloat(x, 'g', -1, 64), "+") + "inity"
	case abs != 0 && (abs < 1e-3 || abs >= 1e7):
		return formatExponent(x)
	}
	s := strconv.FormatFloat(x, 'f', -1, 64)
	if !strings.Contains(s, ".") {
		s += ".0"
	}
	return s
}

// formatExponent writes x in scientific notation with at least two significant digits, correctly rounded.
func formatExponent(x float64) string {
	text := strconv.FormatFloat(x, 'E', -1, 64)
	if !strings.Contains(text, ".") {
		text = strconv.FormatFloat(x, 'E', 1, 64)
	}
	mantissa, exponent, _ := strings.Cut(text, "E")
	n, _ := strconv.Atoi(exponent)
	return mantissa + "E" + strconv.Itoa(n)
}
