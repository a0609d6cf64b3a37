// Package logdir manages all logs of a broker (Kafka's LogManager). It owns the log directories, loads the logs in
// them, runs their periodic tasks, and keeps the directories in a state that both gregor and Kafka can start from.
//
// # A log directory
//
//	.lock                                  locked while a broker runs (fcntl)
//	meta.properties                        cluster ID, node ID and directory ID
//	.kafka_cleanshutdown                   the clean-shutdown marker
//	recovery-point-offset-checkpoint       the offset below which each log is flushed
//	log-start-offset-checkpoint            log start offsets above the base offset of the first segment
//	replication-offset-checkpoint          high watermarks
//	cleaner-offset-checkpoint              owned by package cleaner
//	gregor-clean-state                     the state of the logs at a clean shutdown; gregor only
//	gregor-log-starts                      log start offsets with checksums, written immediately; gregor only
//	gregor-truncations                     limits for checkpoint entries while many logs are truncated; gregor only
//	gregor-left-alone                      skipped partitions that the metadata does not know; gregor only
//	orders-0/                              a live log; see package commitlog
//	orders-1.0c7e...-delete/               a deleted log that awaits removal, or an undelete (see KeptLog)
//	orders-2.77ab...-stray/                a log that is not assigned to this broker
//	orders-3.e01d...-future/               the copy of a log that is moving here from another directory
//	__cluster_metadata-0/                  owned by package quorum
//
// # From startup to shutdown
//
//	Open    create, lock and inspect the directories; call Config.Check; write meta.properties
//	Load    remove the marker, read the checkpoints and open the logs;
//	        after an unclean shutdown, recover each log from its recovery point
//	Start   run retention, flushers, checkpoints, producer expiry and delayed deletions
//	Close   flush and close the logs, write the checkpoints, and write the marker last
//
// # Rules
//
//   - The clean-shutdown marker disables recovery. It is therefore removed durably before any log is touched, and
//     written last, only in directories where everything else succeeded.
//   - Checkpoints are not updated atomically with the logs or with each other. A checkpointed recovery point may be
//     too low but never too high: a truncation lowers it first, and the entries of a deleted partition are dropped
//     before its name is reused.
//   - An operation on one partition does not rewrite the checkpoints of all partitions each time.
//   - A directory fails as a whole. After the first disk error its logs are closed, and it stays offline until the
//     broker restarts. The other directories keep working.
//   - A log that is too corrupt to open is logged and skipped, and its files are not modified. The same applies to
//     subdirectories that are not partitions, with which Kafka would not start (KAFKA-5118).
//   - Cleaning of a log is paused before the log is truncated, deleted or moved (see Cleaner). The cleaner, not this
//     package, applies retention to compacted logs.
//   - Nothing is deleted unless the caller requests it. LoadOptions.Decide chooses what happens to a partition that
//     does not match the metadata: it is skipped or renamed to -stray, and its data is kept either way.
//
// Each periodic task is a function that takes the current time as an argument. The goroutines of Start only call
// these functions at their intervals.
package logdir
