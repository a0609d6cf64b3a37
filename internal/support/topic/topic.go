// Package topic defines the rules for topic names and partition directory names. The corresponding Kafka classes are
// Topic, TopicPartition and LocalLog.
package topic

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// NameLengthMax is the maximum length of a topic name. It leaves room for the partition suffix in a directory name of
// 255 bytes.
const NameLengthMax = 249

// DirNameLengthMax is the maximum length of a partition's directory name, which is the limit of most file systems.
const DirNameLengthMax = 255

// A Partition names one partition of a topic.
type Partition struct {
	Topic     string
	Partition int32
}

// String returns "topic-partition", which is also the name of the partition's directory.
func (p Partition) String() string {
	return p.Topic + "-" + strconv.Itoa(int(p.Partition))
}

// Compare orders by topic, then partition.
func (p Partition) Compare(q Partition) int {
	return cmp.Or(strings.Compare(p.Topic, q.Topic), cmp.Compare(p.Partition, q.Partition))
}

// ParsePartition is the inverse of String: it splits at the last dash.
func ParsePartition(dir string) (Partition, error) {
	i := strings.LastIndexByte(dir, '-')
	if i <= 0 || i == len(dir)-1 {
		return Partition{}, fmt.Errorf("%q is not a partition directory: want topic-partition", dir)
	}
	n, err := strconv.ParseUint(dir[i+1:], 10, 31) // rejects a sign
	if err != nil {
		return Partition{}, fmt.Errorf("%q is not a partition directory: %q is not a partition number", dir, dir[i+1:])
	}
	return Partition{dir[:i], int32(n)}, nil
}

// ValidateName returns an error if name is not a legal topic name.
func ValidateName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("topic name is empty")
	case name == "." || name == "..":
		return fmt.Errorf("topic name cannot be %q", name)
	case len(name) > NameLengthMax:
		return fmt.Errorf("topic name is %d characters long, at most %d are allowed: %.250q", len(name), NameLengthMax, name)
	}
	for i := range len(name) {
		if c := name[i]; !isLegal(c) {
			return fmt.Errorf("topic name %q has the illegal character %q: only ASCII letters, digits, '.', '_' and '-' are allowed", name, rune(c))
		}
	}
	return nil
}

func isLegal(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-'
}

// CollisionKey returns the same key for topic names that would share a metric name, because '.' and '_' are equivalent
// there. Kafka rejects the creation of the second of two such topics.
func CollisionKey(name string) string { return strings.ReplaceAll(name, ".", "_") }

// StoresGroups reports whether a topic holds the offsets of consumer groups or share groups.
func StoresGroups(name string) bool { return name == ConsumerOffsets || name == ShareGroupState }
