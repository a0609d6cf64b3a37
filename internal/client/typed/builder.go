package typed

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"
)

// MaxDepth is the deepest nesting of arrays and objects. Callers may walk a Value recursively.
const MaxDepth = 200

// A tree may have sizeBase bytes plus sizePerByte for each byte of its record, up to sizeMax. The limit follows the
// record's size so that a topic of small, hostile records does not slow a search much.
const (
	sizeBase    = 256 << 10
	sizePerByte = 256
	sizeMax     = 32 << 20
	sizePerNode = 4 // as in JSON, roughly

	countMax = (64 << 20) / NodeSize

	// retainedMax is the most memory that Trim keeps in each slice, in elements.
	retainedMax = 64 << 10
)

var (
	errTooDeep = fmt.Errorf("the data is nested more than %d levels deep", MaxDepth)
	errTooMany = fmt.Errorf("the data has more than %d values", countMax)
	errNotUTF8 = errors.New("a string is not valid UTF-8")
)

// A Builder builds one Value at a time, from the first stored value to the last. It copies all data that it is given.
//
// It keeps the first error, and then ignores further values. Callers must stop descending and looping once Err is set.
// The zero Builder is ready for Start.
type Builder struct {
	// Lossless tells a decoder that the value will be encoded again, so it must add all information of the data, or fail.
	Lossless bool

	nodes       []node
	annotations []annotation
	text        []byte
	source      span // the JSON that the tree was parsed from
	name        span // of the next node

	depth int
	limit int // of size; -1 after an error
	err   error
}

// Start discards the previous value, and begins one for a record of the given size.
func (b *Builder) Start(recordSize int) {
	*b = Builder{Lossless: b.Lossless, nodes: b.nodes[:0], annotations: b.annotations[:0], text: b.text[:0],
		limit: int(min(sizeBase+sizePerByte*int64(recordSize), sizeMax))}
}

// Trim releases the memory of a large value. A builder that waits in a pool then stays small.
func (b *Builder) Trim() {
	if max(cap(b.nodes), cap(b.text)) > retainedMax {
		*b = Builder{Lossless: b.Lossless}
	}
}

// Fail records an error, unless there is one already.
func (b *Builder) Fail(err error) {
	if b.err == nil {
		b.err, b.limit = err, -1
	}
}

// Err returns the first error.
func (b *Builder) Err() error { return b.err }

// Result returns the finished value, or the first error.
func (b *Builder) Result() (Value, error) {
	if b.err != nil {
		return Value{}, b.err
	}
	return Value{tree: b}, nil
}

// Whole returns a value that is only data, of any size. kind is Bytes, or Text if the data is valid UTF-8.
func (b *Builder) Whole(kind Kind, data []byte) Value {
	b.Start(0)
	b.text = append(b.text, data...)
	b.nodes = append(b.nodes, node{kind: kind, count: 1, payload: uint64(spanOf(0, len(data)))})
	return Value{tree: b}
}

func (b *Builder) slice(s span) []byte { return b.text[s>>32 : uint32(s) : uint32(s)] }
func (b *Builder) size() int           { return len(b.text) + sizePerNode*len(b.nodes) }

// room returns the size that may still be added, which is negative after an error.
func (b *Builder) room() int { return b.limit - b.size() }

func (b *Builder) tooLarge() {
	if b.err == nil {
		b.Fail(fmt.Errorf("the decoded data is larger than %d bytes", b.limit))
	}
}

// keep copies text into the builder.
func keep[T string | []byte](b *Builder, text T) span {
	start := len(b.text)
	if len(text) > b.room() {
		b.tooLarge()
		return 0
	}
	b.text = append(b.text, text...)
	return spanOf(start, start+len(text))
}

func (b *Builder) add(kind Kind, e encoding, payload uint64) Value {
	i := len(b.nodes)
	if (i == cap(b.nodes) || b.room() < sizePerNode) && !b.grow() {
		return Value{}
	}
	b.nodes = b.nodes[:i+1]
	n := &b.nodes[i] // a composite literal would be built on the stack and then copied, which takes twice as long
	n.kind, n.encoding, n.count, n.annotation, n.name, n.payload = kind, e, 1, 0, b.name, payload
	b.name = 0
	return Value{tree: b, index: uint32(i)}
}

// grow doubles the capacity for nodes, unless a limit is reached. append would grow a large slice in smaller steps, and
// allocate much more in total.
func (b *Builder) grow() bool {
	switch {
	case b.room() < sizePerNode:
		b.tooLarge()
	case len(b.nodes) >= countMax:
		b.Fail(errTooMany)
	default:
		b.nodes = append(make([]node, 0, min(max(16, 2*len(b.nodes)), countMax)), b.nodes...)
	}
	return b.err == nil
}

// Name names the next value, which is a member of an object. It reports whether the caller may continue.
func (b *Builder) Name(name string) bool {
	b.name = keep(b, name)
	return b.err == nil
}

// Key is Name for the key of a map, which comes from the record and must be valid UTF-8.
func (b *Builder) Key(key []byte) bool {
	if !utf8.Valid(key) {
		b.Fail(errNotUTF8)
	}
	b.name = keep(b, key)
	return b.err == nil
}

// Begin adds an Array or an Object. The following values are its children, until the call of End.
func (b *Builder) Begin(kind Kind) Value {
	b.depth++
	if b.depth > MaxDepth {
		b.Fail(errTooDeep)
	}
	return b.add(kind, asSpan, 0)
}

// End ends the array or object that Begin has returned, and returns it.
func (b *Builder) End(v Value) Value {
	b.depth--
	if b.err == nil {
		b.nodes[v.index].count = uint32(len(b.nodes)) - v.index
	}
	return v
}

// Null adds a null. Like all methods that add a value, it returns the value so that the caller can annotate it.
func (b *Builder) Null() Value { return b.add(Null, asInt, 0) }

// Bool adds a boolean.
func (b *Builder) Bool(v bool) Value {
	if v {
		return b.add(Bool, asInt, 1)
	}
	return b.add(Bool, asInt, 0)
}

// Int adds an integer.
func (b *Builder) Int(v int64) Value { return b.add(Number, asInt, uint64(v)) }

// Uint adds an unsigned integer.
func (b *Builder) Uint(v uint64) Value {
	if v <= math.MaxInt64 {
		return b.Int(int64(v))
	}
	return b.add(Number, asSpan, uint64(keep(b, strconv.FormatUint(v, 10))))
}

// Float32 adds a float of 32 bits.
func (b *Builder) Float32(v float32) Value {
	return b.add(Number, asFloat32, math.Float64bits(float64(v)))
}

// Float64 adds a float of 64 bits.
func (b *Builder) Float64(v float64) Value { return b.add(Number, asFloat64, math.Float64bits(v)) }

// Decimal adds unscaled × 10^-scale with all its digits. unscaled is a big-endian two's complement integer.
func (b *Builder) Decimal(unscaled []byte, scale int64) Value {
	if len(unscaled) > decimalSizeMax {
		b.Fail(fmt.Errorf("a decimal has %d bytes; the limit is %d", len(unscaled), decimalSizeMax))
		return Value{}
	}
	var buffer [32]byte
	return b.add(Number, asSpan, uint64(keep(b, appendDecimal(buffer[:0], unscaled, scale))))
}

// Text adds text. Invalid UTF-8 is an error, because replacing it would hide the bytes.
func (b *Builder) Text(v []byte) Value {
	if !utf8.Valid(v) {
		b.Fail(errNotUTF8)
	}
	return b.add(Text, asSpan, uint64(keep(b, v)))
}

// Enum adds the symbol of an enum.
func (b *Builder) Enum(symbol string) Value { return b.add(Enum, asSpan, uint64(keep(b, symbol))) }

// Bytes adds binary data.
func (b *Builder) Bytes(v []byte) Value { return b.add(Bytes, asSpan, uint64(keep(b, v))) }

// annotate returns the annotation of v, and adds one if there is none. After an error, the result belongs to no value.
func (b *Builder) annotate(v Value) *annotation {
	if b.err != nil {
		return new(annotation)
	}
	n := &b.nodes[v.index]
	if n.annotation == 0 {
		b.annotations = append(b.annotations, annotation{kind: n.kind})
		n.annotation = uint32(len(b.annotations))
	}
	return &b.annotations[n.annotation-1]
}

// MarkTime says that v stands for a time.
func (b *Builder) MarkTime(v Value, t Time) {
	a := b.annotate(v)
	a.kind, a.time = t.Kind, t
}

// MarkDecimal says that v stands for the number that Decimal would add. If that exceeds a limit, v stays as it is.
func (b *Builder) MarkDecimal(v Value, unscaled []byte, scale int64) {
	if len(unscaled) > decimalSizeMax {
		return
	}
	var buffer [32]byte
	if digits := appendDecimal(buffer[:0], unscaled, scale); len(digits) <= b.room() {
		a := b.annotate(v)
		a.kind, a.text = Number, keep(b, digits)
	}
}

// MarkEnum says that the integer v belongs to an enum that has no symbol for it.
func (b *Builder) MarkEnum(v Value) { b.annotate(v).kind = Enum }

// MarkText says that the root v, which ParseJSON has returned, is text that only looks like a number, a boolean or null.
// Both forms still write it without quotes.
func (b *Builder) MarkText(v Value) {
	a := b.annotate(v)
	a.kind, a.text = Text, b.source
}

// MarkBranch says that the scalar v belongs to a branch of a union.
func (b *Builder) MarkBranch(v Value, name string) { b.annotate(v).branch = keep(b, name) }
