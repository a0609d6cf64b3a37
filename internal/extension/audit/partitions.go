package audit

import (
	"fmt"
	"strings"
)

// PartitionValues collects a change that has a value for each partition of a topic, as in "0:17 1:5".
type PartitionValues struct{ old, new []string }

// Add adds the values of a partition. Either is nil if the partition has none.
func (v *PartitionValues) Add(partition int32, old, new any) {
	if old != nil {
		v.old = append(v.old, fmt.Sprintf("%d:%v", partition, old))
	}
	if new != nil {
		v.new = append(v.new, fmt.Sprintf("%d:%v", partition, new))
	}
}

// Flush appends c with the collected values to a list, if there are any, and empties v.
func (v *PartitionValues) Flush(list []Change, c Change) []Change {
	if v.old == nil && v.new == nil {
		return list
	}
	c.Old = strings.Join(v.old, " ")
	c.New = strings.Join(v.new, " ")
	*v = PartitionValues{}
	return append(list, c)
}
