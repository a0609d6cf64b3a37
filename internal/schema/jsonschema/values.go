package jsonschema

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/schema"
	"github.com/gregor-kafka/gregor/internal/schema/jsontree"
)

// digestOf identifies a value, whatever the notation of its numbers and strings. With sorted, it is the digest of the value with
// sorted members. The result is meaningless if the budget is exhausted.
func digestOf(v *jsontree.Value, sorted bool, budget *schema.Budget) schema.Digest {
	sum := schema.Digest{byte(v.Kind())}
	switch v.Kind() {
	case jsontree.Bool:
		return extend(sum, strconv.FormatBool(v.IsTrue()), budget)
	case jsontree.String:
		return extend(sum, v.Str(), budget)
	case jsontree.Number:
		d := decimalOf(v, budget)
		sum[1] = byte(d.sign)
		binary.BigEndian.PutUint64(sum[2:], uint64(d.exponent))
		return extend(sum, d.digits, budget)
	}
	if !budget.Spend(1 + 2*v.Len()) {
		return sum
	}
	for _, item := range v.Items() {
		inner := digestOf(item, sorted, budget)
		sum = extend(sum, string(inner[:]), budget)
	}
	var names []string
	for name := range v.Members() {
		names = append(names, name)
	}
	if sorted {
		slices.Sort(names)
	}
	for _, name := range names {
		inner := extend(digestOf(v.Get(name), sorted, budget), name, budget)
		sum = extend(sum, string(inner[:]), budget)
	}
	return sum
}

// extend hashes a digest and a text without allocating. Only the last part is shorter than the buffer.
func extend(sum schema.Digest, text string, budget *schema.Budget) schema.Digest {
	var buffer [256]byte
	for {
		size := copy(buffer[copy(buffer[:], sum[:]):], text)
		sum, text = sha256.Sum256(buffer[:len(sum)+size]), text[size:]
		if !budget.Spend(2+size/bytesPerStep) || len(sum)+size < len(buffer) {
			return sum
		}
	}
}

// A valueSet holds the distinct values of a list.
type valueSet struct {
	digests []schema.Digest // sorted
	longest int             // the most items or members of a value
}

func compareDigests(a, b schema.Digest) int { return bytes.Compare(a[:], b[:]) }

func newValueSet(values []*jsontree.Value, budget *schema.Budget) *valueSet {
	set := &valueSet{}
	if !budget.Spend(3*len(values)) || !budget.Take(sha256.Size*len(values)) {
		return set
	}
	set.digests = make([]schema.Digest, len(values))
	for i, v := range values {
		set.digests[i], set.longest = digestOf(v, true, budget), max(set.longest, v.Len())
	}
	slices.SortFunc(set.digests, compareDigests)
	set.digests = slices.Compact(set.digests)
	return set
}

func (s *valueSet) has(d schema.Digest) bool {
	_, found := slices.BinarySearchFunc(s.digests, d, compareDigests)
	return found
}

func (s *valueSet) includes(other *valueSet, budget *schema.Budget) bool {
	return !slices.ContainsFunc(other.digests, func(d schema.Digest) bool { return !budget.Spend(1) || !s.has(d) })
}

func areUnique(values []*jsontree.Value, budget *schema.Budget) bool {
	defer budget.Free(sha256.Size * len(values))
	return len(newValueSet(values, budget).digests) == len(values)
}
