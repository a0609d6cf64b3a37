// Package commitlog keeps the log of one partition (Kafka classes UnifiedLog and LocalLog). It appends, reads, rolls,
// flushes, truncates, applies retention and replaces segments. It knows nothing about brokers, requests or error codes.
//
// It builds on four packages: epoch has the leader epoch cache, producer the state of idempotent and transactional
// producers, txnindex the aborted and undecided transactions, and recovery loads a directory at startup.
//
// # A log
//
//	 segment 0        segment 40       segment 75 (active)
//	+----------------+----------------+-----------------------+
//	|  sealed        |  sealed        |        |       |      |
//	+----------------+----------------+-----------------------+
//	    ^                                      ^       ^      ^
//	    log start             last stable offset       |      log end
//	                                      high watermark
//
// The last stable offset is the first offset of the oldest transaction that is open or whose marker is not below the
// high watermark. It never exceeds the high watermark, which lies between the log start and the log end. A lookup by
// timestamp returns the first record at or after it, in the first segment whose largest timestamp reaches it.
//
// In addition to its segments, a partition directory has these files:
//
//	OFFSET.snapshot           the producer state below OFFSET (see package producer)
//	leader-epoch-checkpoint   the start offset of each leader epoch
//	partition.metadata        the topic ID
//	gregor-losses             offsets whose records are lost, if any (see recovery.LossFile)
//	gregor-transactions       transactions whose marker is lost, if any (see txnindex.Recorded)
//	gregor-txn-summaries      the sealed segments, and what was verified about them (see txnindex.SummaryFile)
//	*.deleted                 files that are removed after file.delete.delay.ms
//	*.aside                   files that are not part of the log, or corrupt bytes that a repair has left
//	*.cleaned, *.swap         the output of a running compaction, repair or split
//
// # An append
//
//	validate (no lock) -> lock -> check the producer -> assign offsets and epoch -> roll if needed ->
//	one write -> update the producer state -> publish the end -> unlock -> write the leader epoch, if new
//
// Validation covers the framing, checksums, structure and timestamps. If flush.messages requires it, the caller then
// commits the records with Log.AfterSync (commit.go). That raises the synced end, and the recovery point too unless the
// journal has taken them.
//
// If an idempotent producer retries a batch whose first copy is quarantined, the batch is appended again, so that the
// acknowledgement refers to readable data. If a later batch or marker of that producer follows the first copy, the
// retry would be out of order and gets CORRUPT_MESSAGE. Repairing the first copy by hand afterwards duplicates the
// batch.
//
// # Rolling
//
// A new segment starts before an append if any of the following holds. An empty segment is never rolled, and a
// partition without appends is not rolled by time.
//
//   - The append would make the segment larger than segment.bytes.
//   - The segment is older than segment.ms minus a random jitter, measured by record timestamps if there are any. For a
//     compacted log, max.compaction.lag.ms applies if it is lower.
//   - An index is full.
//   - The last offset, relative to the base offset, would not fit in 32 bits.
//
// A roll creates only the .log file and the producer snapshot while it holds the log's mutex. It creates the two index
// files after unlocking, because nothing reads them before their first entries.
//
// # Rules
//
//   - A reader loads one Offsets and stays within it. The bytes it covers are in the files before it is published
//     (KAFKA-2477). Readers take no lock, except briefly before and after they scan a segment for transactions.
//   - A failed or short write, or a failed sync, fails the log. It then rejects all changes until it is reopened,
//     because the content of the file is unknown.
//   - An operation that finds the disk full is undone (see DiskFullError). If that is impossible, the log fails.
//   - A rejected append changes nothing: it causes no roll, no epoch entry and no producer state.
//   - The recovery point rises only after everything below it is synced: first the leader epochs and producer
//     snapshots, then old segments, then new ones. A segment's .log file is synced before its indexes.
//   - Before anything but an append changes a log, its entries in the journal are durably void (journal.go).
//   - Segments leave the log one at a time, each durably renamed to .deleted before the next: oldest first for
//     retention, newest first for truncation. A crash therefore leaves no gap, and a gap above the recovery point is
//     lost data. Retention first makes the name of the new first segment durable, so that it shows the used offsets.
//   - gregor-txn-summaries never lists a segment that a truncation or a merge has removed, so recovery can take a listed
//     segment without a file for a loss.
//   - ReplaceSegments swaps segments through .cleaned and .swap files. After a crash the swap is either completed or
//     undone, and running reads of the old segments can finish.
//   - Corruption affects only the batches that it hits. The range between the valid batches around it is quarantined
//     (see Quarantined), and offsets are never reused.
//   - Files below the recovery point, and all files after a clean shutdown, are verified when they are first read.
//
// # Truncation
//
// The log is truncated at the start of the batch that contains the target offset, which can leave a gap before the
// offset at which the log continues. A truncation first lowers the checkpoints and removes later snapshots, epochs and
// losses. A crash in the middle therefore does not look like data loss.
//
// # Retention
//
// Retention deletes segments from the oldest on. It applies three rules in this order, and each stops at the first
// segment that does not qualify:
//
//  1. The segment is below the log start offset.
//  2. The log would still have at least retention.bytes without the segment.
//  3. The segment's largest timestamp is older than retention.ms, and its file is older than that or than a day (Age).
//     This rule does not apply while the node does not trust its clock (hold.TrustClock).
//
// Logs that are only compacted use only the first rule. Retention never deletes records at or above the high watermark,
// or an empty active segment. If all segments are deleted, a new one starts at the log end offset. Files are renamed to
// .deleted at once, and removed after file.delete.delay.ms.
//
// The timestamps of lost records are unknown. For a segment with lost offsets, rule 3 therefore uses the next segment
// that has data, if there is one:
//
//	segment with lost offsets    counts from
//	-------------------------    -----------
//	has other batches            the next segment's first timestamp, at most that file's modification time; never
//	                               before its own largest timestamp
//	is empty                     the next segment's largest timestamp or modification time, whichever is later;
//	                               never after its own modification time
//	is empty because a follower  the next segment's largest timestamp; never after its own modification time
//	  skipped the leader's loss
//
// A loss can expire before its records would have only if their timestamps were later than those of the following
// records.
//
// # Replacing segments
//
// The new files are written and synced as .cleaned, and then renamed to .swap, from the highest base offset down. The
// originals are renamed to .deleted, the .swap suffix is removed, and the directory is synced. Package recovery
// completes or undoes a swap after a crash.
//
// # Tiered logs
//
// A tiered log may start below its first segment. The offsets from the log start to the "local start" are only in
// remote storage. The "tiered end" is the highest uploaded offset. Neither of the two is stored.
// leader-epoch-checkpoint keeps the epochs of the remote records, and the producer snapshot at the first segment has
// their producers and open transactions. See Offsets.LocalStart, NextUpload and RestartAfter.
//
//   - Total retention raises the log start offset, also past records that were never uploaded. retention.ms applies to
//     local segments only when no older records are remote, so that a segment with old timestamps cannot expire them.
//   - Local retention applies the size and time rules with local.retention.*. It deletes only segments that end at or
//     below the tiered end, and first makes the snapshot of the new first segment durable. A timestamp in the future
//     counts as the file's modification time, which is otherwise ignored. An active segment past the limit is rolled. An
//     uploaded segment that has become corrupt is deleted early, so that reads use the remote copy.
//   - Uploads read the whole segment first. Indexes and the producer snapshot are rebuilt if they are missing or wrong.
//     A segment with a corrupt range is not uploaded until it has been repaired.
//   - Startup does not raise the log start offset to the first segment. If the partition has no checkpoint entry, the
//     log starts where its first leader epoch does.
//   - A follower that fetches a remote offset gets OFFSET_MOVED_TO_TIERED_STORAGE. It empties its log and continues
//     after a remote segment. It stores the log start offset, creates the segment, and writes the snapshot and then the
//     leader epochs. A follower whose log has neither local records nor epochs after a crash starts over. A truncation
//     below the local start also empties the log. A move between log directories takes the same state from the live
//     log.
//
// # Concurrency
//
// The lock order is Log.files, flush.mu, Log.mu, and then Log.summaries or the locks of the epoch cache and the
// segments. commitState is locked after Log.mu. Changes.mu is a leaf lock, which a log takes once between two reads of
// the changes. docs/internals/concurrency.md#background-tasks says which task holds which lock.
//
//   - Log.mu is held during writes. It is held during a sync only in the rare cases that its comment lists.
//   - The writer scans a segment under Log.mu in three rare cases: an append finds the active segment's transaction
//     index corrupt, a truncation reaches a corrupt or unverified segment, or a repair ends.
//   - A read_committed read that must scan a segment (docs/decisions/0008) does not wait for a background scan. Only
//     one reader scans a segment at a time, and others wait on a channel. If the result changes .txnindex or
//     gregor-transactions, that file is synced under Log.mu.
//   - A background sync polls for Log.mu or gets it handed over by an append, because virtual time does not advance
//     while a goroutine waits for a mutex.
//   - The workers of package logdir run background tasks, such as the sync after a roll. A log without a manager starts
//     its own goroutines for them.
//
// # Performance
//
// An idle partition has no goroutine, file descriptor or memory mapping. A log must not keep pointers into the options
// or the clean state that it was opened with, because these would keep about 400 bytes per partition alive. Maps are
// created on first use, and maps that are needed only during loading are dropped afterwards.
//
//   - With flush.messages, each log has one commit in flight, and appends that arrive meanwhile share the next one. No
//     delay is added. A commit through the journal needs no goroutine.
//   - The binary search over segments is inlined, and is skipped for the active segment.
//
// # Sources
//
// KIP-98 (transactions), KIP-101 (leader epochs), KIP-360 and KIP-890 (producer epochs), KIP-33 (time index), KIP-405
// (tiered storage).
package commitlog
