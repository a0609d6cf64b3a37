package filter

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
)

// The limits for one record. Work is counted instead of timed, so that a result does not depend on the machine's load.
// One unit is the work of scanning one byte, and takes a few nanoseconds at most.
const (
	workBase    = 250_000
	workPerByte = 64 // of the record, decoded
	workMax     = 200_000_000

	memoryBase    = 1 << 20
	memoryPerByte = 3
	memoryMax     = 32 << 20

	stepCost     = 20 // of one operator, or one iteration
	slowByteCost = 4  // of converting one byte
)

var (
	errWork   = errors.New("the expression needs too many steps for this record")
	errMemory = errors.New("the expression needs too much memory for this record")
)

// A node is a compiled expression.
type node func(*evaluation) value

// An evaluation is the state of an expression for one record. After the first error, operations return quickly with
// results that do not matter.
type evaluation struct {
	ctx     context.Context
	decoder *decode.Decoder
	record  *kgo.Record

	key, value value   // missing until decoded
	stack      []value // the variables of let, and the index and element of each running predicate

	size         int // of the data that the limits depend on
	steps, bytes int // used
	err          error
}

func (e *evaluation) run(ctx context.Context, d *decode.Decoder, r *kgo.Record, root node) (bool, error) {
	e.ctx, e.decoder, e.record = ctx, d, r
	for _, h := range r.Headers {
		e.size += len(h.Key) + len(h.Value)
	}
	matched, err := e.condition(root(e)).isTrue(), e.err
	clear(e.stack[:cap(e.stack)])
	*e = evaluation{stack: e.stack[:0]}
	return matched && err == nil, err
}

func (e *evaluation) fail(err error) value {
	if e.err == nil {
		e.err = err
	}
	return value{}
}

func (e *evaluation) failf(format string, args ...any) value {
	if e.err != nil {
		return value{}
	}
	return e.fail(fmt.Errorf(format, args...))
}

// work counts units of work before they are done, and reports whether the evaluation may continue.
func (e *evaluation) work(units int) bool {
	if e.steps += min(units, workMax+1); int64(e.steps) > min(workBase+workPerByte*int64(e.size), workMax) {
		e.steps = workMax + 1
		e.fail(errWork)
	}
	return e.err == nil
}

// allocate counts memory before it is allocated, and reports whether the evaluation may continue.
func (e *evaluation) allocate(size int) bool {
	if e.bytes += size; e.bytes > min(memoryBase+memoryPerByte*e.size, memoryMax) {
		e.bytes = memoryMax + 1
		e.fail(errMemory)
	}
	return e.err == nil
}

// condition returns v if it is a boolean, and a missing value if it is nil.
func (e *evaluation) condition(v value) value {
	switch {
	case v.kind == boolean:
		return v
	case v.isNil():
		return value{}
	}
	return e.failf("want true or false, not %v", v.kind)
}

func (e *evaluation) decodedKey() value {
	if e.key.kind == missing && e.err == nil {
		e.key = e.decoded("key", e.decoder.Key(e.ctx, e.record.Topic, e.record.Key))
	}
	return e.key
}

func (e *evaluation) decodedValue() value {
	if e.value.kind == missing && e.err == nil {
		e.value = e.decoded("value", e.decoder.Value(e.ctx, e.record.Topic, e.record.Key, e.record.Value))
	}
	return e.value
}

func (e *evaluation) decoded(name string, v decode.Value) value {
	e.size += len(v.JSON) + len(v.Text) + len(v.Bytes)
	switch {
	case v.Error != "":
		return e.fail(decodingError(name, v))
	case v.Format == "null":
		return value{kind: null}
	case len(v.JSON) > 0:
		return e.fromJSON(bytes.TrimSpace(v.JSON))
	case v.Bytes != nil:
		return textValue(v.Bytes)
	}
	return textValue([]byte(v.Text))
}
