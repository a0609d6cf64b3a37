package text

import (
	"bytes"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// AppendInt appends a decimal number.
func AppendInt(dst []byte, v int64) []byte { return strconv.AppendInt(dst, v, 10) }

// AppendBool appends true or false.
func AppendBool(dst []byte, v bool) []byte { return strconv.AppendBool(dst, v) }

// AppendFloat appends a number in the format of Java's Double.toString. NaN and infinities are quoted.
func AppendFloat(dst []byte, v float64) []byte {
	switch abs := math.Abs(v); {
	case math.IsNaN(v):
		return append(dst, `"NaN"`...)
	case math.IsInf(v, 0):
		dst = append(dst, '"')
		if v < 0 {
			dst = append(dst, '-')
		}
		return append(dst, `Infinity"`...)
	case v == 0 || abs >= 1e-3 && abs < 1e7:
		n := len(dst)
		dst = strconv.AppendFloat(dst, v, 'f', -1, 64)
		if bytes.IndexByte(dst[n:], '.') < 0 {
			dst = append(dst, ".0"...)
		}
		return dst
	}
	text := strconv.AppendFloat(nil, v, 'e', -1, 64) // 1e+07 or 1.5e-05
	mantissa, exponent, _ := bytes.Cut(text, []byte("e"))
	dst = append(dst, mantissa...)
	if bytes.IndexByte(mantissa, '.') < 0 {
		dst = append(dst, ".0"...)
	}
	e, _ := strconv.Atoi(string(exponent))
	return AppendInt(append(dst, 'E'), int64(e))
}

// AppendString appends a JSON string as Kafka's tools print it. Invalid UTF-8 becomes U+FFFD.
func AppendString(dst, v []byte) []byte {
	if !utf8.Valid(v) {
		v = AppendRaw(nil, v)
	}
	return jsontree.AppendString(dst, v)
}

// AppendRaw appends bytes as text, as kafka-dump-log does. Invalid UTF-8 becomes U+FFFD.
func AppendRaw(dst, v []byte) []byte {
	if utf8.Valid(v) {
		return append(dst, v...)
	}
	for len(v) > 0 {
		r, n := utf8.DecodeRune(v)
		dst = utf8.AppendRune(dst, r)
		v = v[n:]
	}
	return dst
}
