package streams

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// A Task processes one partition number of all input topics of a subtopology.
type Task struct {
	Subtopology string
	Partition   int32
}

func (t Task) compare(o Task) int {
	return cmp.Or(strings.Compare(t.Subtopology, o.Subtopology), cmp.Compare(t.Partition, o.Partition))
}

// A Role is the way in which a member runs a task.
type Role int8

// The roles. Standby and warm-up tasks only keep a copy of the task's state. As in Kafka 4.4, the assignor never assigns
// a warm-up task.
const (
	Active Role = iota
	Standby
	Warmup
	roles
)

// An AssignedTask is one element of Tasks.
type AssignedTask struct {
	Task
	Role  Role
	Epoch int32 // epoch in which the member received an active task (KIP-1251); 0 in targets and in reported tasks
}

func (t AssignedTask) compare(o AssignedTask) int {
	if t.Role != o.Role {
		return cmp.Compare(t.Role, o.Role)
	}
	return t.Task.compare(o.Task)
}

func (t AssignedTask) same(o AssignedTask) bool { return t.Role == o.Role && t.Task == o.Task }

// Tasks is a set of tasks with their roles, sorted by role, subtopology and partition.
type Tasks []AssignedTask

// With appends tasks of one subtopology. Call Sorted on the result before using it as a set.
func (ts Tasks) With(role Role, subtopology string, partitions []int32) Tasks {
	for _, p := range partitions {
		ts = append(ts, AssignedTask{Task: Task{subtopology, p}, Role: role})
	}
	return ts
}

// Sorted sorts ts in place and removes duplicates.
func (ts Tasks) Sorted() Tasks {
	slices.SortFunc(ts, AssignedTask.compare)
	return slices.CompactFunc(ts, AssignedTask.same)
}

// In returns the tasks that have a role.
func (ts Tasks) In(role Role) Tasks {
	start := func(role Role) int {
		i, _ := slices.BinarySearchFunc(ts, role, func(t AssignedTask, role Role) int { return cmp.Compare(t.Role, role) })
		return i
	}
	return ts[start(role):start(role+1)]
}

// Subtopologies yields each subtopology with its tasks. All tasks must have the same role.
func (ts Tasks) Subtopologies() iter.Seq2[string, Tasks] {
	return func(yield func(string, Tasks) bool) {
		for start, end := 0, 0; start < len(ts); start = end {
			for end < len(ts) && ts[end].Subtopology == ts[start].Subtopology {
				end++
			}
			if !yield(ts[start].Subtopology, ts[start:end]) {
				return
			}
		}
	}
}

// Partitions returns the partition numbers of the tasks.
func (ts Tasks) Partitions() []int32 {
	list := make([]int32, len(ts))
	for i := range ts {
		list[i] = ts[i].Partition
	}
	return list
}

func (ts Tasks) find(role Role, t Task) (int, bool) {
	return slices.BinarySearchFunc(ts, AssignedTask{Task: t, Role: role}, AssignedTask.compare)
}

func (ts Tasks) has(role Role, t Task) bool {
	_, found := ts.find(role, t)
	return found
}

func (ts Tasks) contains(t AssignedTask) bool { return ts.has(t.Role, t.Task) }

// copies returns the number of roles in which ts has a task.
func (ts Tasks) copies(t Task) (n int) {
	for role := range roles {
		if ts.has(role, t) {
			n++
		}
	}
	return n
}

// A TaskOffset is the sum of the changelog offsets that a member reports for a task.
type TaskOffset struct {
	Task
	Offset int64
}
