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
// Kafka verifies no data after a clean shutdown. Scan compares the end of the last segment with the checkpoints and the
// newest snapshot, and also reads more if they disagree or if the file does not end with a complete batch.
//
// After an unclean shutdown, Kafka truncates the log at the first invalid batch. gregor removes only torn writes
// (docs/internals/storage.md#unsynced-records), and keeps the valid batches after them. Durable mode truncates those
// too (docs/decisions/0007-log-end-offset-after-recovery.md#power-loss-with-flushmessages1).
//
// No checksum covers a batch's base offset and leader epoch, and the last batch has no successor that would contradict
// them. Startup therefore compares them with the previous batch, the checkpoints and the time index, and quarantines a
// batch that these contradict. If only the leader epoch is wrong and there is no other replica, it corrects that field.
//
// docs/decisions/0006 has the rules for directories that do not match the metadata.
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
//
// # Unfinished operations
//
//	on disk                        meaning                                       action at startup
//	-------                        -------                                       -----------------
//	.cleaned                       a compaction or split had not finished        delete the file
//	.swap, and a .cleaned file at  the broker crashed while renaming the new     delete both, and keep the
//	  or below its base offset       files                                         original segments
//	only .swap                     the broker crashed while replacing the        delete the originals in its
//	                                 originals                                     range, and make it the segment
//	.deleted                       a deletion was pending                        delete the file
//	zeros at the end of an index   Kafka's preallocation for the active segment  trim the file
//	a segment whose relative       a bug in old Kafka releases (KAFKA-6264)      split the segment
//	  offsets overflow
//
// # Truncated, missing and foreign segments
//
//   - A sealed .log file has lost its end if one of its indexes points into the gap before the next segment, or if it
//     is smaller than at the last clean shutdown. Startup checks only the segments that it recovers. The others are
//     checked when their index is opened or the gap is read. Such index files are left unchanged, so that every startup
//     detects the loss again.
//   - A .log file counts as missing if the log had it at the last clean shutdown, if gregor-txn-summaries lists it and
//     the segment before it is unchanged (sealedlist.go), or if its index files exist and nothing shows that it was
//     being deleted.
//   - Two kinds of .log file get the suffix .aside, and are never read or deleted. One has no index and a first batch
//     below the offset in its name, so it is a copy of another segment. The other is beyond the log end, has no batch,
//     and is unknown to all sources.
//
// # Missing oldest segments
//
// A log writes leader-epoch-checkpoint before it deletes old segments, so the first entry records where the log starts.
// If that entry and the stored log start offset are both below the first segment, startup records the offsets in
// between as lost. After a clean shutdown, it uses the list of segments in gregor-clean-state instead, if that has the
// log.
//
// An empty segment takes the place of the missing ones. If the log started inside a missing segment, the empty one has
// another name than the missing file. It is removed once that file has been restored, and the log start offset stays
// where it was.
//
// Earlier releases write the epochs only with the next flush. After a crash, the check therefore needs
// checkpoint.StartMarker, which a running broker keeps and which earlier releases remove at startup. If a
// broker cannot write the epochs, for example on a full disk, it withdraws that promise until its next startup and
// deletes the segments.
//
// If neither gregor-clean-state nor leftover indexes show that the segments existed, their loss is mistaken for
// retention in the following cases. If the replica then leads, its followers adopt its log start offset, as they do
// with a Kafka leader.
//
//   - leader-epoch-checkpoint is missing too, or the marker is missing after a crash.
//   - The broker crashed while .deleted files of these segments still existed, and the segments' indexes are gone too.
//   - The topic has remote.log.delete.on.disable=true, because its epochs may still cover remote records.
//
// A leader-epoch-checkpoint that is restored from a backup can make deleted segments look missing.
//
// docs/internals/storage.md#missing-oldest-segments says what readers of such a log see.
//
// # The list of losses
//
// gregor-losses has the version 1, the number of entries, and one line `first end` per range, followed by `unsynced`
// for a gap, by `skipped` for a hole that a leader has kept, or by `reserved` for offsets beyond the log end that may
// have been used. Version 0 did not distinguish gaps. A range in such a
// file becomes a gap if a leader epoch or the log ends with it, and undecided transactions there are aborted. The same
// applies to torn bytes at the end of a segment, at the first startup after a clean shutdown of an earlier release.
//
// # Performance
//
//   - After a crash, the broker lists each partition's directory once, and does not try to open files that the listing
//     lacks. It reads the indexes only if a checkpoint or snapshot indicates more records than the .log file has.
//   - A producer snapshot at the log end is compared with the recovered state instead of being deleted and written
//     again.
//   - Recovery keeps the part of the next batch that its read buffer already holds. It parses each header once, and
//     writes the index entries at the end.
package recovery
