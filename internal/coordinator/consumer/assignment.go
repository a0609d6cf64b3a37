package consumer

import (
	"cmp"
	"iter"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Partition identifies a partition by topic ID and index.
type Partition struct {
	Topic uuid.UUID
	Index int32
}

func (p Partition) compare(o Partition) int {
	return cmp.Or(uuid.Compare(p.Topic, o.Topic), cmp.Compare(p.Index, o.Index))
}

// An AssignedPartition is one element of an Assignment.
type AssignedPartition struct {
	Partition
	Epoch int32 // epoch in which the member received it (KIP-1251); 0 in targets and in partitions that a client reports
}

// An Assignment is a set of partitions, sorted by topic ID and index.
type Assignment []AssignedPartition

// With appends partitions of one topic. Call Sorted on the result before using it as a set.
func (a Assignment) With(topic uuid.UUID, indexes []int32) Assignment {
	for _, i := range indexes {
		a = append(a, AssignedPartition{Partition: Partition{topic, i}})
	}
	return a
}

// Sorted sorts a in place and removes duplicate partitions.
func (a Assignment) Sorted() Assignment {
	slices.SortFunc(a, func(x, y AssignedPartition) int { return x.compare(y.Partition) })
	return slices.CompactFunc(a, samePartition)
}

func samePartition(x, y AssignedPartition) bool { return x.Partition == y.Partition }

// SamePartitions reports whether a and b have the same partitions, ignoring their epochs.
func (a Assignment) SamePartitions(b Assignment) bool { return slices.EqualFunc(a, b, samePartition) }

// PartitionCount returns one more than the highest index of a topic's partitions in a, or 0 if there is none.
func (a Assignment) PartitionCount(topic uuid.UUID) (count int32) {
	for _, p := range a {
		if p.Topic == topic {
			count = max(count, p.Index+1)
		}
	}
	return count
}

// Topics yields each topic ID with its partitions in a.
func (a Assignment) Topics() iter.Seq2[uuid.UUID, Assignment] {
	return func(yield func(uuid.UUID, Assignment) bool) {
		for start, end := 0, 0; start < len(a); start = end {
			for end < len(a) && a[end].Topic == a[start].Topic {
				end++
			}
			if !yield(a[start].Topic, a[start:end]) {
				return
			}
		}
	}
}

// Indexes returns the partition indexes.
func (a Assignment) Indexes() []int32 {
	list := make([]int32, len(a))
	for i := range a {
		list[i] = a[i].Index
	}
	return list
}

// WithEpoch returns a copy of a in which every partition has the given epoch.
func (a Assignment) WithEpoch(epoch int32) Assignment {
	a = slices.Clone(a)
	for i := range a {
		a[i].Epoch = epoch
	}
	return a
}

func (a Assignment) find(p Partition) (int, bool) {
	return slices.BinarySearchFunc(a, p, func(s AssignedPartition, p Partition) int { return s.compare(p) })
}

func (a Assignment) has(s AssignedPartition) bool {
	_, found := a.find(s.Partition)
	return found
}

func (a Assignment) split(by func(AssignedPartition) bool) (yes, no Assignment) {
	for _, s := range a {
		if by(s) {
			yes = append(yes, s)
		} else {
			no = append(no, s)
		}
	}
	return yes, no
}

func (a Assignment) union(b Assignment) Assignment { return slices.Concat(a, b).Sorted() }

// OfTopic returns the partitions of one topic, without copying them.
func (a Assignment) OfTopic(id uuid.UUID) Assignment {
	start, _ := a.find(Partition{id, 0})
	end := start
	for end < len(a) && a[end].Topic == id {
		end++
	}
	return a[start:end:end]
}

// Covers reports whether a has all of the first count partitions of a topic.
func (a Assignment) Covers(topic uuid.UUID, count int) bool {
	start, _ := a.find(Partition{topic, 0})
	end, _ := a.find(Partition{topic, int32(count)})
	return end-start == count
}
