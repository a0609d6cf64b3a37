package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/schema"
)

var errShort = errors.New("the data ends too early")

// Check implements schema.Compiled.
func (s *Schema) Check(_ []int, payload []byte, budget *schema.Budget) error {
	if s.root.kind == bytes { // top-level bytes have no length, so each payload is valid
		return nil
	}
	c := checker{payload, budget}
	err := c.skip(s.root)
	if err == nil && len(c.rest) > 0 {
		return fmt.Errorf("%d bytes follow the value", len(c.rest))
	}
	return err
}

// A checker reads Avro's binary encoding without building a value.
type checker struct {
	rest   []byte
	budget *schema.Budget
}

func (c *checker) long() (int64, error) {
	n, size := binary.Varint(c.rest)
	if size == 0 {
		return 0, errShort
	}
	if size < 0 {
		return 0, errors.New("a number has more than 64 bits")
	}
	c.rest = c.rest[size:]
	return n, nil
}

func (c *checker) take(size int64) ([]byte, error) {
	if size < 0 {
		return nil, errors.New("a length is negative")
	}
	if size > int64(len(c.rest)) {
		return nil, errShort
	}
	taken := c.rest[:size]
	c.rest = c.rest[size:]
	return taken, nil
}

// sized skips bytes or a string.
func (c *checker) sized(k kind) error {
	size, err := c.long()
	if err != nil {
		return err
	}
	data, err := c.take(size)
	if err == nil && k == text && !utf8.Valid(data) {
		return errors.New("a string is not UTF-8")
	}
	return err
}

// within reads a number that must be in a range.
func (c *checker) within(n *node, low, high int64) (int64, error) {
	i, err := c.long()
	if err == nil && (i < low || i > high) {
		return 0, fmt.Errorf("the number %d is out of range for %.200v", i, n)
	}
	return i, err
}

func (c *checker) skip(n *node) (err error) {
	if !c.budget.Enter() {
		return c.budget.Err()
	}
	defer c.budget.Leave()
	var data []byte
	var branch int64
	switch n.kind {
	case boolean:
		if data, err = c.take(1); err == nil && data[0] > 1 {
			err = fmt.Errorf("a boolean is %d", data[0])
		}
	case integer:
		_, err = c.within(n, math.MinInt32, math.MaxInt32)
	case long:
		_, err = c.long()
	case float:
		_, err = c.take(4)
	case double:
		_, err = c.take(8)
	case bytes, text:
		err = c.sized(n.kind)
	case fixed:
		_, err = c.take(int64(n.size))
	case enum:
		_, err = c.within(n, 0, int64(len(n.symbols)-1))
	case union:
		if branch, err = c.within(n, 0, int64(len(n.types)-1)); err == nil {
			err = c.skip(n.types[branch])
		}
	case record:
		for _, f := range n.fields {
			if err := c.skip(f.typ); err != nil {
				return schema.InField(f.name, err)
			}
		}
	case array, dictionary:
		err = c.blocks(n)
	}
	return err
}

func (c *checker) blocks(n *node) error {
	for {
		count, err := c.within(n, -math.MaxInt32, math.MaxInt32)
		if count == 0 {
			return err
		}
		if count < 0 { // the block's size in bytes follows
			count = -count
			_, err = c.within(n, 0, int64(len(c.rest)))
		}
		for ; count > 0 && err == nil; count-- {
			if n.kind == dictionary {
				err = c.sized(text)
			}
			if err == nil {
				err = c.skip(n.types[0])
			}
		}
		if err != nil {
			return err
		}
	}
}
