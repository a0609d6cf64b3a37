package jsonschema

import (
	"cmp"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// A decimal is the exact number sign × digits × 10^exponent. Its size does not depend on the exponent.
type decimal struct {
	sign     int
	digits   string // without leading or trailing zeros
	exponent int64
}

// parseDecimal reads a JSON number. An exponent beyond ±2^61 counts as that limit.
func parseDecimal(text string) decimal {
	d := decimal{sign: 1}
	if text[0] == '-' {
		d.sign, text = -1, text[1:]
	}
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		d.exponent, _ = strconv.ParseInt(text[i+1:], 10, 62)
		text = text[:i]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	text = strings.TrimLeft(whole+fraction, "0")
	if text == "" {
		return decimal{}
	}
	d.digits = strings.TrimRight(text, "0")
	d.exponent += int64(len(text) - len(d.digits) - len(fraction))
	return d
}

// decimalOf returns the value of a number, or 0 if the budget is exhausted.
func decimalOf(v *jsontree.Value, budget *schema.Budget) decimal {
	if !budget.Spend(1 + len(v.Digits())/bytesPerStep) {
		return decimal{}
	}
	return parseDecimal(v.Digits())
}

func (d decimal) compare(e decimal) int {
	magnitude := cmp.Compare(d.exponent+int64(len(d.digits)), e.exponent+int64(len(e.digits)))
	return cmp.Or(cmp.Compare(d.sign, e.sign), d.sign*cmp.Or(magnitude, strings.Compare(d.digits, e.digits)))
}

// isMultipleOf reports whether d/e is an integer. It ignores an e that is not positive, which a stored schema may have.
func (d decimal) isMultipleOf(e decimal, budget *schema.Budget) bool {
	if d.sign == 0 || e.sign <= 0 {
		return true
	}
	if d.exponent < e.exponent {
		return false
	}
	// More zeros than the divisor has bits make no difference.
	zeros := strings.Repeat("0", int(min(d.exponent-e.exponent, 4*int64(len(e.digits)))))
	var divisor, remainder big.Int
	return appendDigits(&divisor, e.digits, nil, budget) && appendDigits(&remainder, d.digits, &divisor, budget) &&
		appendDigits(&remainder, zeros, &divisor, budget) && remainder.Sign() == 0
}

// appendDigits continues x with digits, modulo m unless that is nil. It works in parts, so that the budget can end it.
func appendDigits(x *big.Int, digits string, m *big.Int, budget *schema.Budget) bool {
	var operand big.Int
	for digits != "" && budget.Spend(2+len(x.Bits())/8) {
		size := min(len(digits), 18)
		part, _ := strconv.ParseInt(digits[:size], 10, 64)
		x.Mul(x, operand.SetInt64(int64(math.Pow10(size))))
		x.Add(x, operand.SetInt64(part))
		if m != nil {
			x.Rem(x, m)
		}
		digits = digits[size:]
	}
	return digits == ""
}
