package filter

import (
	"bytes"
	"cmp"
	"math"
	"math/big"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/client/typed"
)

// The limits on numbers. They allow every float64 in its shortest form.
const (
	numberLengthMax = 400 // bytes of source text
	exponentMax     = 400
	numberBitsMax   = 4096 // of the numerator and denominator together
)

func bits(r *big.Rat) int { return r.Num().BitLen() + r.Denom().BitLen() }

// exactCost is the work of an operation on rational numbers of the given total size, most of which reduces the fraction.
func exactCost(bits int) int { return 100 + 8*bits }

// exactValue returns r as a value, which is an int64 if possible.
func (e *evaluation) exactValue(r *big.Rat) value {
	switch {
	case r.IsInt() && r.Num().IsInt64():
		return integerValue(r.Num().Int64())
	case bits(r) > numberBitsMax:
		return e.failf("a number needs more than %d bits", numberBitsMax)
	}
	return value{kind: number, exact: r}
}

// parsed returns a number whose integer or exact field is set. v must be a value that numeric accepts.
func (e *evaluation) parsed(v value) value {
	if v.binary {
		return integerValue(v.integer)
	}
	if v.data == nil {
		return v
	}
	v.data = bytes.TrimSpace(v.data)
	if len(v.data) > numberLengthMax {
		return e.failf("a number has more than %d digits", numberLengthMax)
	}
	if !bytes.ContainsAny(v.data, ".eE") {
		if n, err := strconv.ParseInt(string(v.data), 10, 64); err == nil {
			return integerValue(n)
		}
	}
	if i := bytes.IndexAny(v.data, "eE"); i >= 0 {
		if n, err := strconv.Atoi(string(v.data[i+1:])); err != nil || n < -exponentMax || n > exponentMax {
			return e.failf("the exponent of %s is beyond %d", v.data, exponentMax)
		}
	}
	r, ok := new(big.Rat).SetString(string(v.data))
	if !ok {
		return e.failf("%q is not a number", v.data)
	}
	e.work(exactCost(bits(r)))
	return e.exactValue(r)
}

// numeric reports whether v is a number, or a string that holds one. Headers are always strings, and many producers
// write 64-bit integers as strings.
func (e *evaluation) numeric(v value) bool {
	return v.kind == number || v.binary || v.kind == text && e.work(len(v.data)) && typed.IsNumber(bytes.TrimSpace(v.data))
}

// numberOf returns v as a parsed number, or fails.
func (e *evaluation) numberOf(v value) value {
	if !e.numeric(v) {
		return e.failf("want a number, not %v", v)
	}
	return e.parsed(v)
}

func (v value) rat() *big.Rat {
	if v.exact != nil {
		return v.exact
	}
	return new(big.Rat).SetInt64(v.integer)
}

// smallFraction returns a number as a fraction of two integers below 2^31, if that is easy. Prices and most other decimals
// are then compared without big.Rat, which would take a third of a filter's time.
func (v value) smallFraction() (numerator, denominator int64, ok bool) {
	const digitsMax, limit = 9, 1 << 31
	switch {
	case v.exact != nil:
		numerator, denominator = v.exact.Num().Int64(), v.exact.Denom().Int64()
		return numerator, denominator, v.exact.Num().BitLen() < 32 && v.exact.Denom().BitLen() < 32
	case v.data == nil:
		return v.integer, 1, -limit < v.integer && v.integer < limit
	}
	digits, negative := bytes.CutPrefix(v.data, []byte("-"))
	if len(digits) > digitsMax {
		return 0, 0, false
	}
	denominator = 1
	for i, c := range digits {
		switch {
		case c == '.':
			denominator = int64(math.Pow10(len(digits) - i - 1))
		case c < '0' || c > '9':
			return 0, 0, false
		default:
			numerator = 10*numerator + int64(c-'0')
		}
	}
	if negative {
		numerator = -numerator
	}
	return numerator, denominator, true
}

func (e *evaluation) compareNumbers(a, b value) int {
	aNumerator, aDenominator, aSmall := a.smallFraction()
	if bNumerator, bDenominator, bSmall := b.smallFraction(); aSmall && bSmall {
		return cmp.Compare(aNumerator*bDenominator, bNumerator*aDenominator)
	}
	if a, b = e.parsed(a), e.parsed(b); a.exact == nil && b.exact == nil {
		return cmp.Compare(a.integer, b.integer)
	}
	x, y := a.rat(), b.rat()
	e.work(exactCost(0) + bits(x) + bits(y))
	return x.Cmp(y)
}

// calculate applies an arithmetic operator. The result is exact, and never overflows.
func (e *evaluation) calculate(operator string, a, b value) value {
	a, b = e.textAsTime(a, b), e.textAsTime(b, a)
	e.checkOperand(operator, a, b)
	e.checkOperand(operator, b, a)
	a, b = e.inOneUnit(e.numberOf(a), e.numberOf(b))
	result := e.arithmetic(operator, a, b)
	result.time, result.unit = timeOfResult(operator, a, b)
	return result
}

// arithmetic is calculate for parsed numbers, and ignores their units.
func (e *evaluation) arithmetic(operator string, a, b value) value {
	if e.err != nil {
		return value{}
	}
	if (operator == "/" || operator == "%") && b.exact == nil && b.integer == 0 {
		return e.failf("division by zero")
	}
	small := func(v value, bits int) bool { return v.exact == nil && -1<<bits < v.integer && v.integer < 1<<bits }
	switch {
	case operator == "+" && small(a, 62) && small(b, 62):
		return integerValue(a.integer + b.integer)
	case operator == "-" && small(a, 62) && small(b, 62):
		return integerValue(a.integer - b.integer)
	case operator == "*" && small(a, 31) && small(b, 31):
		return integerValue(a.integer * b.integer)
	case operator == "%" && a.exact == nil && b.exact == nil:
		return integerValue(a.integer % b.integer)
	}
	x, y, result := a.rat(), b.rat(), new(big.Rat)
	e.work(exactCost(bits(x) + bits(y)))
	switch operator {
	case "+":
		result.Add(x, y)
	case "-":
		result.Sub(x, y)
	case "*":
		result.Mul(x, y)
	case "/":
		result.Quo(x, y)
	case "%":
		if !x.IsInt() || !y.IsInt() {
			return e.failf("%% needs integers")
		}
		result.SetInt(new(big.Int).Rem(x.Num(), y.Num()))
	default:
		if b.exact != nil || b.integer < 0 || b.integer > numberBitsMax || int(b.integer)*bits(x) > 4*numberBitsMax {
			return e.failf("%s needs a small exponent that is a non-negative integer", operator)
		}
		e.work(exactCost(int(b.integer) * bits(x)))
		result.SetFrac(new(big.Int).Exp(x.Num(), y.Num(), nil), new(big.Int).Exp(x.Denom(), y.Num(), nil))
	}
	return e.exactValue(result)
}

// truncate returns the integer part of a number.
func (e *evaluation) truncate(v value) value {
	if v = e.numberOf(v); v.exact == nil {
		return v
	}
	e.work(exactCost(bits(v.exact)))
	result := e.exactValue(new(big.Rat).SetInt(new(big.Int).Quo(v.exact.Num(), v.exact.Denom())))
	result.time, result.unit = v.time, v.unit
	return result
}
