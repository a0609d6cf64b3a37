// Package deadletter writes the records that a share group gave up on to the group's dead letter topic (KIP-1191). (Kafka
// classes ShareGroupDLQStateManager and ShareGroupDLQRecordFetcher.)
//
// # Rules
//
//   - Each offset gets at least one record, with Kafka's headers. A retry after a lost response can write a second one.
//   - A topic that is misconfigured, or that rejects the records permanently, fails the write at once, as in Kafka.
//   - A topic that is only unavailable does not lose records, unlike in Kafka. The write continues until the topic is back
//     or the group's configuration has changed. The share partition's limit on records in flight then stops the consumers.
//   - A key and value that cannot be read, or that do not fit in the dead letter topic, are omitted from the record.
//   - Only an attempt in progress holds record data, and the number of such attempts is limited.
package deadletter
