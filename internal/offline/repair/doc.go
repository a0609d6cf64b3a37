// Package repair makes corrupt log directories usable for gregor and for Apache Kafka; it implements `gregor repair`.
// Kafka truncates a log at its first corrupt batch and does not know gregor's quarantine, so corrupt bytes must leave
// the segments. docs/decisions/0061 has the reasons for the design.
//
// # Stages
//
//	New      locks the directories, runs package check, and rehearses each partition on a copy-on-write overlay
//	Execute  repeats that on the real files for the partitions that need it, and runs package check again
//
// A job repairs one partition, in the same way in both stages:
//
//  1. prepare.go corrects what would mislead recovery: the topic ID, a leader epoch, a file of another log.
//  2. The broker's own recovery loads the log, and a scrub quarantines the corrupt ranges.
//  3. fill.go decides what replaces each range: batches of a Source that has the same history (history.go and
//     restored.go), a transaction marker (markers.go), or a recorded loss.
//  4. commitlog.Log.Rewrite swaps in the new segments. A rehearsal skips this step and the next.
//  5. derived.go rebuilds the indexes, producer snapshots and leader epochs.
//
// The checkpoints come last (checkpoints.go), because they show how long each log was.
//
// # Rules
//
//   - Bytes of a .log file are durable in an .aside file before they leave the log.
//   - No offset is used twice.
//   - The repair keeps no state of its own. Each step is atomic, and the next run finds what is left to do.
//   - After the first failed write, nothing else is written (guard.go).
package repair
