package decode

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/offline/text"
)

// The JSON of a record may have outputBase bytes plus outputPerByte for each byte of the record, up to outputMax. The
// limit follows the record's size so that a topic of small, hostile records does not slow a search much.
const (
	outputBase    = 256 << 10
	outputPerByte = 256
	outputMax     = 32 << 20

	decimalSizeMax  = 512 // bytes of a decimal's unscaled value, because conversion takes more than linear time
	decimalScaleMax = 512 // a larger scale is written as an exponent
)

// A jsonWriter builds JSON with limited size and depth. It keeps the first error, and callers must stop descending and
// looping once err is set.
type jsonWriter struct {
	out          []byte
	limit, depth int
	err          error
}

func newJSONWriter(inputSize int) jsonWriter {
	return jsonWriter{
		out:   make([]byte, 0, 64+inputSize+min(inputSize, 4<<10)),
		limit: int(min(outputBase+outputPerByte*int64(inputSize), outputMax)),
	}
}

func (w *jsonWriter) fail(err error) {
	if w.err == nil {
		w.err = err
	}
}

// fits reports whether the writer has not failed and has room for size more bytes.
func (w *jsonWriter) fits(size int) bool {
	if w.err == nil && size > w.limit-len(w.out) {
		w.err = fmt.Errorf("the decoded data is larger than %d bytes", w.limit)
	}
	return w.err == nil
}

// open starts an object or an array.
func (w *jsonWriter) open(bracket byte) {
	w.depth++
	if w.depth > MaxDepth {
		w.fail(errTooDeep)
	}
	w.out = append(w.out, bracket)
}

func (w *jsonWriter) close(bracket byte) {
	w.depth--
	w.out = append(w.out, bracket)
}

// next starts an element of the open object or array, and reports whether the caller may write it.
func (w *jsonWriter) next() bool {
	if !w.fits(1) {
		return false
	}
	if last := w.out[len(w.out)-1]; last != '{' && last != '[' {
		w.out = append(w.out, ',')
	}
	return true
}

// member starts a member of the open object, and reports whether the caller may write its value.
func (w *jsonWriter) member(name string) bool {
	if w.next() {
		w.string([]byte(name))
		w.raw(":")
	}
	return w.err == nil
}

func (w *jsonWriter) raw(s string)  { w.out = append(w.out, s...) }
func (w *jsonWriter) bool(v bool)   { w.out = strconv.AppendBool(w.out, v) }
func (w *jsonWriter) int(v int64)   { w.out = strconv.AppendInt(w.out, v, 10) }
func (w *jsonWriter) uint(v uint64) { w.out = strconv.AppendUint(w.out, v, 10) }

func (w *jsonWriter) float(v float64, bits int) { w.out = appendFloat(w.out, v, bits) }

// string writes text. Invalid UTF-8 is an error, because replacing it would hide the bytes.
func (w *jsonWriter) string(v []byte) {
	if !utf8.Valid(v) {
		w.fail(errors.New("a string is not valid UTF-8"))
	}
	const longestEscape = len(`\u0000`)
	size := len(v)
	if size > (w.limit-len(w.out))/longestEscape {
		for _, c := range v {
			if c < ' ' && c != '\n' && c != '\r' && c != '\t' {
				size += longestEscape - 1
			}
		}
	}
	if w.fits(size) {
		w.out = text.AppendString(w.out, v)
	}
}

// bytes writes a base64 string.
func (w *jsonWriter) bytes(v []byte) {
	if w.fits(base64.StdEncoding.EncodedLen(len(v))) {
		w.out = append(base64.StdEncoding.AppendEncode(append(w.out, '"'), v), '"')
	}
}

// decimal writes unscaled × 10^-scale with all its digits. unscaled is a big-endian two's complement integer.
func (w *jsonWriter) decimal(unscaled []byte, scale int64) {
	if len(unscaled) > decimalSizeMax {
		w.fail(fmt.Errorf("a decimal has %d bytes; the limit is %d", len(unscaled), decimalSizeMax))
		return
	}
	n := new(big.Int).SetBytes(unscaled)
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), n)
		w.raw("-")
	}
	digits := n.String()
	switch point := len(digits) - int(scale); {
	case scale == 0:
		w.raw(digits)
	case scale < 0 || scale > decimalScaleMax:
		w.raw(digits + "e")
		w.int(-scale)
	case point > 0:
		w.raw(digits[:point] + "." + digits[point:])
	default:
		w.raw("0." + strings.Repeat("0", -point) + digits)
	}
}

// result returns the JSON, or the first error.
func (w *jsonWriter) result() ([]byte, error) {
	if !w.fits(0) {
		return nil, w.err
	}
	return w.out, nil
}

// appendFloat appends the shortest number that identifies v among the floats of its size. JSON has no NaN or infinities,
// so they become the strings that Avro and Protobuf use.
func appendFloat(dst []byte, v float64, bits int) []byte {
	switch abs := math.Abs(v); {
	case math.IsNaN(v):
		return append(dst, `"NaN"`...)
	case math.IsInf(v, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(v, -1):
		return append(dst, `"-Infinity"`...)
	case abs != 0 && abs < 1e-6, bits == 32 && abs >= 1<<24, abs >= 1<<53:
		// Without an exponent, a large float would be padded with zeros and look like an exact integer.
		return strconv.AppendFloat(dst, v, 'e', -1, bits)
	}
	return strconv.AppendFloat(dst, v, 'f', -1, bits)
}
