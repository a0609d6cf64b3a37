// Package deadletter writes the records that a share group gave up on to the group's dead letter topic (KIP-1191). (Kafka
// classes ShareGroupDLQStateManager and ShareGroupDLQRecordFetcher.)
//
// # Rules
//
//   - Each offset gets at least one record, with Kafka's headers. A retry after a lost response can write a second one.
//   - A copy has the key, the value and the headers of the original. It lacks them only if that is deleted or corrupt.
//   - Unlike in Kafka, no failure of the topic drops a letter. The record stays in the share partition's state, health
//     reports the cause, and the write is retried. A letter that the topic rejects holds up no other one.
//   - Letters are given up only if the group no longer has a dead letter topic.
//   - Only an attempt in progress holds record data, and the number of such attempts is limited.
package deadletter
