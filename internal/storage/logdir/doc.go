// Package logdir manages all logs of a broker (Kafka's LogManager). It owns the log directories, loads the logs in
// them, runs their periodic tasks, and keeps the directories in a state that both gregor and Kafka can start from.
//
// # A log directory
//
//	.lock                                  empty; locked while a broker runs (fcntl)
//	meta.properties                        cluster ID, node ID and directory ID
//	.kafka_cleanshutdown                   the clean-shutdown marker, which exists until the next startup
//	recovery-point-offset-checkpoint       the offset below which each log is flushed
//	log-start-offset-checkpoint            log start offsets that differ from the first segment's, or of tiered logs
//	replication-offset-checkpoint          high watermarks
//	cleaner-offset-checkpoint              the first dirty offset of each compacted log; see package cleaner
//	gregor-*                               see internal/storage/checkpoint/ownfiles.md
//	orders-0/                              a live log; see package commitlog
//	orders-1.0c7e...-delete/               a deleted log that awaits removal, or an undelete (see KeptLog)
//	orders-2.77ab...-stray/                a log that is not assigned here, or is set aside (package discard)
//	orders-3.e01d...-future/               the copy of a log that is moving here from another directory
//	__cluster_metadata-0/                  owned by package quorum
//
// # From startup to shutdown
//
//	Open    create, lock and inspect the directories; call Config.Check; write meta.properties
//	Load    replay the journal, remove the marker, read the checkpoints and open the logs;
//	        after an unclean shutdown, recover each log from its recovery point
//	Start   run retention, flushers, checkpoints, producer expiry and delayed deletions
//	Close   empty the journal, flush and close the logs, write the checkpoints, and write the marker last
//
// # Rules
//
//   - The clean-shutdown marker disables recovery. It is therefore removed durably before any log is touched, and
//     written last, only in directories where everything else succeeded.
//   - Checkpoints are not updated atomically with the logs or with each other. A checkpointed recovery point may be too
//     low but never too high: a truncation lowers it first.
//   - A directory fails as a whole. After the first disk error its logs are closed, and it stays offline until the
//     broker restarts. The other directories keep working.
//   - A log that is too corrupt to open is logged and skipped, and its files are not modified. The same applies to
//     subdirectories that are not partitions, with which Kafka would not start (KAFKA-5118).
//   - Cleaning of a log is paused before the log is truncated, deleted or moved (see Cleaner). The cleaner, not this
//     package, applies retention to compacted logs.
//   - Nothing is deleted unless the caller requests it. LoadOptions.Decide chooses what happens to a partition that
//     does not match the metadata: it is skipped or renamed to -stray, and its data is kept either way.
//
// # Checkpoints
//
// A checkpoint file is rewritten as a whole if one of its offsets has changed. Producer counts and the checkpoint of
// log start offsets visit all logs if any has changed. Entries are dropped only for deleted, renamed or moved
// partitions, before their -delete directories are removed or their names are reused. In a log directory with 1,000 or
// more logs, the removals of deleted partitions share one rewrite of the checkpoints every 5 s.
//
// An operation on one partition rewrites a checkpoint only if its entry would otherwise be too high. The first eight
// such truncations between two periodic checkpoints rewrite Kafka's files. Later ones are appended to
// gregor-truncations, which the next periodic checkpoint merges and removes. If a crash leaves this file, start gregor
// once before you hand the directory to Kafka.
//
// # Log start offsets
//
// A change is appended to gregor-log-starts before DeleteRecords is acknowledged. The leader also syncs it before the
// acknowledgement. Followers do so if the topic sets flush.messages, and otherwise sync right afterwards. The file is
// rewritten just before Kafka's checkpoint, and after 4,096 appends or one append per entry, whichever is more.
// Retention also updates an existing entry, because an offset below the first segment indicates remote records.
//
// If the two files disagree at startup, leader-epoch-checkpoint decides, because every broker truncates that file at
// the log start. If it shows that Kafka has raised the log start offset or truncated the log, Kafka's file applies.
// Otherwise gregor's file applies. Two cases are unprotected: a directory on which gregor has not yet run, and an entry
// that is too high for a log without leader epochs (message formats v0 and v1).
//
// # Background flush
//
// One flusher per log directory syncs the logs that have changed, oldest record first and 16 at a time. A round takes
// 12√n of the n waiting logs. The recovery points are checkpointed when a round finds nothing to do, and otherwise
// every five seconds, unless log.flush.offset.checkpoint.interval.ms is set. Durable logs take part too, which frees
// the journal and limits what a broker that ignores it lacks after a power loss. While they are written, a round
// spreads its syncs over up to one interval.
//
// # Missing directories and moves
//
//   - If a partition's directory is missing but the metadata and the checkpoints know it, its log is recreated at the
//     known end offset. The earlier offsets are listed as lost, because they would otherwise look expired to health
//     checks and backups.
//   - A move between log directories copies losses and corrupt bytes, and starts a new segment after each. The bytes
//     may reveal a transaction's outcome, or allow a manual repair. A copy that a crash interrupted is truncated at its
//     first corrupt range and copied again, because no client has read it.
//
// # Scrub schedule
//
// The scrubber saves its progress in gregor-scrub every minute and at shutdown.
//
//	state at startup                                                          the scrubber
//	----------------                                                          ------------
//	a scrub is unfinished                                                     continues it after one minute
//	the last scrub is complete                                                starts the next one when it is due,
//	                                                                            but not in the first minute
//	a directory with logs lacks the file, or 1,000 corrupt ranges were known  starts a scrub after one hour
//
// No delay exceeds gregor.scrub.interval.ms.
//
// # Concurrency
//
// Each periodic task is a function that takes the current time as an argument. The goroutines of Start only call these
// functions at their intervals. A Manager has these goroutines:
//
//	goroutines                                                       lifetime
//	----------                                                       --------
//	one per periodic task: retention, loading the segments' largest  until shutdown
//	  timestamps, flush, checkpoints, producer expiry and counts,
//	  deletions, free space, scrubbing, verifying transaction
//	  indexes, storing their summaries, and reopening failed logs
//	one that rebuilds the indexes in which lookups have skipped bad  until shutdown
//	  entries; at most 1,024 segments are queued
//	num.replica.alter.log.dirs.threads movers                        until shutdown
//	workers that inspect, load and close the logs of each directory  until Load or Close returns, or until a hung
//	                                                                   disk responds
//	up to 4 for the background tasks of logs, such as syncing a      while the queue is not empty
//	  segment after a roll
//	one that takes a failed directory offline                        until that is done
//
// inventory.mu is a leaf lock, and is not held during a request or a wait. The other locks are taken in these orders:
//
//   - Manager.partitionLocks, dir.changing, dir.writing, dir.starts, registry.mu or dir.mu, then the locks of a log or
//     the cleaner. Changes to one partition are serialized; changes to different partitions run concurrently, unless
//     one takes their directory away.
//   - The partition's lock in mover.steps, then dir.writing and the locks after it. A log and its future log are
//     truncated together.
//
// # Performance
//
//   - After a clean shutdown, gregor-clean-state describes each log, so the broker only compares file sizes and
//     modification times and opens no file of a partition. The file also has the largest timestamp of each segment, and
//     whether the leader epochs were verified, so retention and replication open none either.
//   - Shutdown closes logs concurrently, syncs each directory once, and syncs only index files that have changed.
//   - A log that was not written since a clean startup does not list its directory at shutdown.
//   - When a topic is deleted, its logs share one sync of the log directory, and an empty log syncs only its note and
//     its directory.
package logdir
