package jsontree

import (
	"encoding/base64"
	"math/big"
	"strconv"
	"strings"
)

// scaleMax is above the scale of each number that Rat accepts.
const scaleMax = 2000

// Scale returns the number of decimal places with which a number is written: 2 for 1.50, and -2 for 7e2.
func (v *Value) Scale() int64 {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(v.Digits()), "e")
	_, fraction, _ := strings.Cut(mantissa, ".")
	shift, _ := strconv.ParseInt(exponent, 10, 32)
	return int64(len(fraction)) - shift
}

// Unscaled multiplies a number by 10 to the power of scale. It returns the result in two's complement with at least size
// bytes, and the count of its decimal digits. It returns nil if v is not a number, or the result is not an integer.
func (v *Value) Unscaled(scale int64, size int) (_ []byte, precision int) {
	x := v.Rat()
	if x == nil || scale < -scaleMax || scale > scaleMax {
		return nil, 0
	}
	factor, _ := new(big.Rat).SetString("1e" + strconv.FormatInt(scale, 10))
	x.Mul(x, factor)
	if !x.IsInt() {
		return nil, 0
	}
	unscaled, magnitude := x.Num(), x.Num()
	precision = len(strings.TrimPrefix(unscaled.String(), "-"))
	if unscaled.Sign() < 0 {
		magnitude = new(big.Int).Not(unscaled)
	}
	size = max(magnitude.BitLen()/8+1, size)
	if unscaled.Sign() < 0 {
		unscaled.Add(unscaled, new(big.Int).Lsh(big.NewInt(1), uint(8*size)))
	}
	return unscaled.FillBytes(make([]byte, size)), precision
}

// AsDecimalRecord converts a number to the object with "scale" and "value" in which Debezium and Confluent store a
// decimal. It returns other values, and a number that is too long, unchanged.
func (v *Value) AsDecimalRecord() *Value {
	unscaled, _ := v.Unscaled(v.Scale(), 0)
	if unscaled == nil {
		return v
	}
	return NewObject().Set("scale", NewInt(v.Scale())).Set("value", NewString(base64.StdEncoding.EncodeToString(unscaled)))
}
