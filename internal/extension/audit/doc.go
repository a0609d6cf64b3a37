// Package audit describes the changes that users make, for `gregor history` and the nodes' logs.
//
// An Entry has the changes of one request. It is stored in the metadata log, as a NoOpRecord with a tagged field:
//
//   - The controller derives the entry for a change of the metadata from its records, and commits both in one batch.
//   - A node that makes another change, such as a reset of offsets, sends its entry to the controller afterwards
//     (rpc.ChangeRecorder).
//
// Images and snapshots keep the latest entries, so every broker has the same history. docs/decisions/0072 has the reasons.
package audit
