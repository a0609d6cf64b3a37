// Package recovery loads the directory of one partition at startup and repairs what a crash or corruption left in it
// (Kafka class LogLoader). The reasons for its rules are in docs/decisions/0007.
//
// # Three stages
//
//	Scan      reads the directory and returns Findings. It changes no file.
//	NewPlan   turns the Findings into the log end offset and a list of actions, each with its reason. It is pure.
//	Apply     performs the actions, logs their reasons, and returns what the log needs to start.
//
// Run does all three. An interrupted segment swap and a segment that must be split get a plan of their own, after
// which the directory is scanned again.
//
// After a clean shutdown, Scan reads only the end of the last segment, unless it must replay batches because producer
// snapshots are missing or corrupt. After a crash it reads each segment from the
// recovery point on, once, and builds the indexes in memory for Apply to write. Scan calls the same pure functions as
// NewPlan where it must know the log end in order to read on.
//
// # Rules
//
//   - An offset is never used twice. The log continues after its last valid batch and after every offset that another
//     source shows to have been written. The table endRules decides which sources to believe.
//   - Records above the recovery point that a power loss has taken leave a gap (unsynced.go). The remaining rules
//     concern all other losses.
//   - Corrupt bytes below the log end stay in their file and are quarantined. Only a torn tail above it is truncated.
//   - Nothing is appended after corrupt bytes, because new data could make them look valid. A new segment starts there.
//   - Offsets that are lost together with their bytes are listed in gregor-losses, because a gap alone looks like the
//     result of compaction.
//   - A .log file that is not part of the log is renamed to .aside. It is never deleted.
//   - Recovery after a crash never raises the recovery point, unless the log is empty.
package recovery
