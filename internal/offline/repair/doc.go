// Package repair makes corrupt log directories usable for gregor and for Apache Kafka; it implements `gregor repair`.
// Kafka truncates a log at its first corrupt batch and does not know gregor's quarantine, so corrupt bytes must leave
// the segments. docs/decisions/0061 has the reasons for the design.
//
// # Stages
//
//	New      locks the directories, runs package check, and rehearses each partition on a copy-on-write overlay
//	Execute  repeats that on the real files for the partitions that need it, and runs package check again
//
// If there is anything to repair, Execute first replays and removes the journal. The rehearsal sees its records too.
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
//
// # What a repair changes
//
//	fault                                               repair
//	-----                                               ------
//	a corrupt batch, or a truncated or missing segment  The batches come from --from. Otherwise their offsets are
//	                                                      lost, and a new segment starts after them.
//	a flipped bit in a batch's offset, length or        It is corrected if the checksum confirms the result.
//	  magic, or in a transaction marker
//	a batch's leader epoch                              It is corrected if leader-epoch-checkpoint and one more
//	                                                      source contradict it.
//	records that only gregor-journal has                They are written to their segments, where Kafka finds them.
//	a partial batch after a crash                       It is set aside.
//	records that a crash has removed from the end of    They come from --from.
//	  the only replica
//	a missing partition directory                       It is recreated if it was the only replica, or if --from has
//	                                                      it, unless the topic is tiered.
//	two .log files with each other's names              They are renamed.
//	a .log file of another partition                    It is replaced if --from has all its offsets, and one of its
//	                                                      indexes or its recorded size agrees with the source.
//	indexes, producer snapshots, leader epochs and      They are rebuilt.
//	  offset checkpoints
//	partition.metadata                                  It is rewritten if the metadata log, or else the topic's
//	                                                      other partitions, leave no doubt about the ID.
//	a corrupt batch of the metadata log                 It is overwritten with the same batch from --from. Its
//	                                                      offsets are never given up.
//	meta.properties, quorum-state, a metadata           Nothing is changed. The command says what to do.
//	  snapshot, a truncated metadata log, a partition
//	  in two directories
//
// After a loss, the repair removes the broker epoch from .kafka_cleanshutdown, so that the controller prefers the other
// replicas. Without a metadata log, a log counts as compacted only if the cleaner has run on it.
//
// # Sources
//
// Each batch comes from the first source that has it. A source needs the same cluster ID and topic ID, and the same
// batches and leader epochs around the lost range. It is not used if it has records that compaction has removed from
// that range, because deleted keys could reappear.
//
// A restored cluster keeps its IDs, but can write other records at the same offsets. A source with another or an
// unknown history ID therefore supplies a batch only if the next local batch, or the corrupt batch's header, confirms
// it. That includes the backup from which the cluster was restored. To get a missing partition from that backup,
// restore it into a new directory, copy the partition's directory from there, and run the repair.
//
// A -delete or -stray directory is a source only if --from names it.
package repair
