package coordinator

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// ReplayGroupRecord applies one record of a consumer, share or streams group, and returns the type of its key. If it returns
// an error, nothing was applied.
//
// A key has the group's ID and, if hasName says so, a second name, such as a member ID. read decodes a value and returns the
// function that applies it, which is called only if the whole value is valid.
func ReplayGroupRecord[K ~int16](
	r Record,
	hasName func(K) bool,
	applyTombstone func(k K, name string),
	read func(k K, name string, value *kbin.Reader) (apply func()),
) (K, error) {
	key := kbin.Reader{Src: r.Key}
	k := K(key.Int16())
	key.UnsafeString() // the group's ID
	name := ""
	if hasName(k) {
		name = key.String()
	}
	if !key.Ok() {
		return k, fmt.Errorf("invalid record key of type %d: %w", k, key.Complete())
	}
	if r.Value == nil {
		applyTombstone(k, name)
		return k, nil
	}
	value := &kbin.Reader{Src: r.Value}
	if version := value.Int16(); version != 0 {
		return k, fmt.Errorf("record value of type %d has unsupported version %d; only version 0 is supported", k, version)
	}
	apply := read(k, name, value)
	if !value.Ok() {
		return k, fmt.Errorf("invalid record value of type %d: %w", k, value.Complete())
	}
	apply()
	return k, nil
}

// FirstGroupEpoch is the epoch and the target epoch of a new consumer, share or streams group.
const FirstGroupEpoch = 1
