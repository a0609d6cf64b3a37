package typed

import (
	"math"
	"math/big"
	"slices"
	"strconv"
)

const (
	decimalSizeMax  = 512 // bytes of a decimal's unscaled value, because conversion takes more than linear time
	decimalScaleMax = 512 // a larger scale is written as an exponent
)

// appendDecimal appends unscaled × 10^-scale as a JSON number.
func appendDecimal(dst, unscaled []byte, scale int64) []byte {
	start := len(dst)
	dst = appendTwosComplement(dst, unscaled)
	if dst[start] == '-' {
		start++
	}
	switch {
	case scale == 0:
		return dst
	case scale < 0 || scale > decimalScaleMax:
		return strconv.AppendInt(append(dst, 'e'), -scale, 10)
	}
	if zeros := int(scale) + 1 - (len(dst) - start); zeros > 0 {
		dst = slices.Insert(dst, start, slices.Repeat([]byte{'0'}, zeros)...)
	}
	return slices.Insert(dst, len(dst)-int(scale), '.')
}

// appendTwosComplement appends the digits of a big-endian signed integer.
func appendTwosComplement(dst, data []byte) []byte {
	negative := len(data) > 0 && data[0] >= 0x80
	if len(data) <= 8 {
		n := int64(0)
		if negative {
			n = -1
		}
		for _, c := range data {
			n = n<<8 | int64(c)
		}
		return strconv.AppendInt(dst, n, 10)
	}
	n := new(big.Int).SetBytes(data)
	if negative {
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
	}
	return append(dst, n.String()...)
}

// appendFloat appends the shortest number that identifies v among the floats of its size. JSON has no NaN or infinities,
// so they become the words that Avro and Protobuf use, which need quotes.
func appendFloat(dst []byte, v float64, bits int) (_ []byte, quoted bool) {
	switch abs := math.Abs(v); {
	case math.IsNaN(v):
		return append(dst, "NaN"...), true
	case math.IsInf(v, 1):
		return append(dst, "Infinity"...), true
	case math.IsInf(v, -1):
		return append(dst, "-Infinity"...), true
	case abs != 0 && abs < 1e-6, bits == 32 && abs >= 1<<24, abs >= 1<<53:
		// Without an exponent, a large float would be padded with zeros and look like an exact integer.
		return strconv.AppendFloat(dst, v, 'e', -1, bits), false
	}
	return strconv.AppendFloat(dst, v, 'f', -1, bits), false
}
