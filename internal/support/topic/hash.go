package topic

import "unicode/utf16"

// PartitionFor returns the partition, out of count, that holds the state of a group or transactional ID. As in Kafka,
// it is the absolute value of Java's String.hashCode (over UTF-16 code units) modulo count. The partition count of an
// existing topic must therefore never change.
func PartitionFor(id string, count int32) int32 { return PartitionForParts(count, id) }

// PartitionForParts is PartitionFor for the concatenation of parts, which it does not allocate.
func PartitionForParts(count int32, parts ...string) int32 {
	var h int32
	for _, part := range parts {
		for _, r := range part {
			if r1, r2 := utf16.EncodeRune(r); r1 != '\uFFFD' {
				h = 31*h + r1
				h = 31*h + r2
				continue
			}
			h = 31*h + r
		}
	}
	if h < 0 {
		h = -h
	}
	if h < 0 { // the smallest int32 has no absolute value; Kafka uses 0
		h = 0
	}
	return h % count
}
