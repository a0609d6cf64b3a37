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
// A tiered log may start below its first segment; see Offsets.LocalStart, NextUpload and RestartAfter.
//
// In addition to its segments, a partition directory has these files:
//
//	OFFSET.snapshot           the producer state below OFFSET (see package producer)
//	leader-epoch-checkpoint   the start offset of each leader epoch
//	partition.metadata        the topic ID
//	gregor-losses             offsets whose records are lost, if any (see recovery.LossFile)
//	gregor-transactions       transactions whose marker is lost, if any (see txnindex.Recorded)
//	gregor-txn-summaries      what was verified about sealed segments, if any (see txnindex.SummaryFile)
//	*.deleted                 files that are removed after file.delete.delay.ms
//	*.aside                   files that are not part of the log
//	*.cleaned, *.swap         the output of a running compaction, repair or split
//
// # An append
//
//	validate (no lock) -> lock -> check the producer -> assign offsets and epoch -> roll if needed ->
//	one write -> update the producer state -> publish the end -> unlock -> write the leader epoch, if new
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
//     snapshots, then old segments, then new ones.
//   - Segments leave the log one at a time, each durably renamed to .deleted before the next: oldest first for
//     retention, newest first for truncation. A crash therefore leaves no gap, and a gap above the recovery point is
//     lost data. Retention first makes the name of the new first segment durable, so that it shows the used offsets.
//   - ReplaceSegments swaps segments through .cleaned and .swap files. After a crash the swap is either completed or
//     undone, and running reads of the old segments can finish.
//   - Corruption affects only the batches that it hits. The range between the valid batches around it is quarantined
//     (see Quarantined), and offsets are never reused.
//   - Files below the recovery point, and all files after a clean shutdown, are verified when they are first read.
//
// Sources: KIP-98 (transactions), KIP-101 (leader epochs), KIP-360 and KIP-890 (producer epochs), KIP-33 (time index),
// KIP-405 (tiered storage).
package commitlog
