// Package segment stores one segment of a partition's log: a .log file with the batches from a base offset onward, and
// its indexes by offset, by timestamp and by aborted transaction. It does not depend on a broker. The corresponding
// Kafka classes are LogSegment, OffsetIndex, TimeIndex and TransactionIndex.
//
// # Files
//
// A file name is the base offset as at least 20 digits plus an extension. All integers are big-endian.
//
//	00000000000000004200.log        consecutive batches and nothing else
//
//	00000000000000004200.index      0          4          8
//	                                +----------+----------+
//	                                | offset   | position |  offset - base, byte in .log
//	                                +----------+----------+
//
//	00000000000000004200.timeindex  0                     8          12
//	                                +---------------------+----------+
//	                                | timestamp ms        | offset   |  offset - base
//	                                +---------------------+----------+
//
//	00000000000000004200.txnindex   0    2         10       18       26           34
//	                                +----+---------+--------+--------+------------+
//	                                | 0  | prod id | first  | last   | lastStable |
//	                                +----+---------+--------+--------+------------+
//
// An append writes all its bytes with one call, and updates the indexes afterwards. A read starts at the first batch
// whose last offset is at or above the requested offset, because compaction leaves gaps. A caller can require at least
// one whole batch, whatever its size limit.
//
// # Indexes
//
//   - An offset index entry holds the LAST offset of a batch and the position where that batch STARTS. A lookup finds
//     the last entry at or below the target offset, or else the start of the segment, and scans forward from there.
//   - A batch gets an entry if more than index.interval.bytes were written since the last entry, so the first batch
//     of a segment never has one.
//   - A time index entry holds the largest timestamp so far and the last offset of the batch that has it. Timestamps in
//     the index increase strictly, and offsets never decrease. Sealing or closing a segment adds its largest timestamp.
//     The last slot of the file is reserved for the entry that Seal adds.
//   - An offset fits the segment if it is at most 2^31-1 above the base offset.
//   - Kafka preallocates 10 MiB for each index of its active segment and trims the files later. This package creates
//     the index files shortly after the .log file and extends them as needed; Kafka reads both forms. Zeros after the
//     last entry are left by a Kafka crash, and by Kafka 4.4 in its metadata log.
//   - Only the last entries of an index are in memory. A lookup reads and checks only the pages that it needs (see
//     indexView and docs/decisions/0045). Pages and the tails of sealed segments share one cache of limited size, and
//     an active segment keeps up to 14 KiB.
//   - The .log file is authoritative. An entry loaded from an index file is checked against its batch on every use.
//     An index that is missing, corrupt or copied from another segment is rebuilt from the batch headers. A bad offset
//     or time index therefore costs time, but never causes a wrong result or an error.
//   - Package txnindex has the rules for the entries of the transaction index.
//
// # Corruption and crashes
//
//   - The checksum of a batch covers neither its base offset nor its length. A batch is valid if its framing and
//     checksum are correct and its offsets come after those of the previous batch.
//   - Invalid bytes between two valid batches are a corrupt range (Damage). After EnableQuarantine, such a range is
//     quarantined: reads of its offsets fail, and all other reads skip it.
//   - After a crash the file may contain anything beyond the last Flush. Recover verifies the segment and truncates an
//     invalid tail. Flush does not sync the indexes of a segment that has a writer.
//
// # Concurrency
//
//	writer: write bytes -> store size -> add index entries                  (under the log's mutex)
//	reader: find index entry -> load size -> read a block, scan its headers (no lock)
//
// A reader sees complete batches up to the size that it loaded. A read returns a Slice of the file instead of bytes.
// Descriptors belong to a FileCache, which closes those that were not used recently; a Slice keeps its descriptor open
// until Release. Index pages, and the index tails of sealed segments, belong to an IndexCache in the same way. An idle
// sealed segment therefore holds neither a descriptor nor index memory.
//
// The lock order is Segment.rebuilding, Segment.flushing, Segment.index, health.mu, files.path. The first is held while
// an index rebuild reads the segment and syncs its new files.
//
// # Performance
//
//   - A small append is one `pwrite`. Each reader of the newest batch checks its header, because the CRC does not cover
//     all of it.
//   - Those readers need no system call, because a busy file keeps its last 16 KiB for 100 ms (recentbytes.go).
//   - The larger operations of the index types are generic functions instead of methods, which compiles faster
//     (docs/internals/request-paths.md#performance).
package segment
