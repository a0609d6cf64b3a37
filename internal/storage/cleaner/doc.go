// Package cleaner schedules log compaction (Kafka's LogCleaner and LogCleanerManager). It picks the compacted logs
// that are due, and package compaction rewrites them.
//
// A Manager divides each compacted log into these ranges:
//
//	 log start        first dirty offset         first uncleanable offset        log end
//	 |                |                          |                               |
//	 +----------------+--------------------------+---------------+---------------+
//	 | clean          | dirty, cleanable         | held back     | active        |
//	 +----------------+--------------------------+---------------+---------------+
//	                  ^                          ^
//	                  cleaner-offset-checkpoint  base offset of the first segment that contains the last
//	                                             stable offset (at most the high watermark), is younger
//	                                             than min.compaction.lag.ms, or is active
//
//	ratio = dirty / (clean + dirty)
//	due   = ratio > min.cleanable.dirty.ratio, or dirty and older than max.compaction.lag.ms
//
// The log with the highest ratio is cleaned first. The decision is made by assess, a pure function of the log's
// layout, its checkpoint, its configuration and the time.
//
// # Rules
//
//   - A log has at most one task at a time: a cleaning or the deletion of old segments. Its cleaning is idle, in
//     progress, being aborted, or paused by one or more callers. A caller that truncates, moves or deletes a log pauses
//     it first, which aborts the task and waits for it.
//   - A task holds no lock of the Manager, so callers can wait for it while they hold their own locks. A task ends
//     before its error is handled.
//   - An aborted task writes no checkpoint, because a truncation may follow and lower it.
//   - A checkpoint outside its log is reset to the log start offset and written immediately.
//   - A disk error takes the log directory offline. A cleaning is retried later if the disk was full or the log changed
//     during the cleaning. Any other error marks the log as uncleanable until the next startup or the next successful
//     forced cleaning (`gregor topics clean`).
//   - This package, not logdir, deletes old segments of compacted logs: those below the log start offset and, with
//     cleanup.policy=compact,delete, those that exceed the retention limits. It does so in a separate goroutine.
//
// # Concurrency
//
// A Manager runs log.cleaner.threads cleaners and the goroutine for retention, until shutdown or a reconfiguration. The
// lock order is Manager.changing, Manager.choosing, and then one of `states`, `checkpoints` and `mu`.
package cleaner
