package filter

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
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

	parts [2]decode.Result // by decode.Part; without a Format until they are decoded
	stack []value          // the variables of let, and the index and element of each running predicate
	*workspace

	// The last array or object that was converted to text, because a predicate may convert it many times.
	converted     typed.Value
	convertedText []byte

	size         int // of the data that the limits depend on
	steps, bytes int // used
	err          error
}

// A workspace is the memory that an evaluation reuses for the next record.
type workspace struct {
	trees  [3]typed.Builder // for the key, the value and a header
	buffer []byte           // for a form of a value that is being searched
}

func (e *evaluation) run(root node) (bool, error) {
	for _, h := range e.record.Headers {
		e.size += len(h.Key) + len(h.Value)
	}
	matched := e.condition(root(e)).isTrue()
	return matched && e.err == nil, e.err
}

// finish forgets the record, and releases the memory that a large one has needed.
func (e *evaluation) finish() {
	const retainedMax = 64 << 10
	for i := range e.trees {
		e.trees[i].Trim()
	}
	if cap(e.buffer) > retainedMax {
		e.buffer = nil
	}
	clear(e.stack[:cap(e.stack)])
	*e = evaluation{stack: e.stack[:0], workspace: e.workspace}
}

// takeFailure returns the error and lets the evaluation continue, unless the error is an exceeded limit. The caller
// restores it with fail, unless the rest of the expression makes the failed part irrelevant.
func (e *evaluation) takeFailure() error {
	err := e.err
	if err == errWork || err == errMemory {
		return nil
	}
	e.err = nil
	return err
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
	if converted := textAsBoolean(v); converted.kind == boolean {
		return converted
	}
	return e.failf("want true or false, not %v", v)
}

// decoded decodes a part of the record once. The error says that decoding has failed.
func (e *evaluation) decoded(part decode.Part) (*decode.Result, error) {
	result := &e.parts[part]
	if result.Format == "" {
		*result = e.decoder.Decode(e.ctx, &e.trees[part], e.record, part)
		e.size += result.Value.Size()
	}
	if result.Error != "" {
		return result, fmt.Errorf("cannot decode the %v: %s", part, result.Error)
	}
	return result, nil
}

// part returns the variable key or value.
func (e *evaluation) part(part decode.Part) value {
	result, err := e.decoded(part)
	if err != nil {
		return e.fail(err)
	}
	return e.fromTyped(result.Value)
}
