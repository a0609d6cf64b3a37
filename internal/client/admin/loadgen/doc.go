// Package loadgen sends records to a Kafka cluster and measures the result. It returns structs and never prints.
//
// [Producer] sends records on a [Schedule], and [Meter] counts records and their latencies. kafka-producer-perf-test and
// kafka-consumer-perf-test are built from these parts. [Run] combines them into gregor bench, which also creates a topic,
// reads it back, and deletes it.
//
// # The arrival check
//
// A producer of Run numbers its records, and sends them to the partitions in turn. The number determines the partition and
// the content, so a consumer can validate a record without a copy of it. Each producer has a ledger, which compares the
// offset in a record's acknowledgement with the offset at which the record is read, and then forgets the record.
//
// A ledger has a fixed size, and its producer waits while it is full. That limits the memory of a run of any length. It also
// limits the consumers' lag, so that retention never deletes a record that has not been read.
//
// After the last acknowledgement, Run writes an end marker to each partition. An acknowledged record that does not precede
// the marker is missing. If a marker is not read, the result of the check is unknown.
package loadgen
