// Package record reads and writes Kafka record batches: the unit that producers send,
// brokers store and consumers fetch. It does no I/O and reads no clock.
//
// # Frame
//
// All formats start with the same fields and have their version number, the magic, at byte 16:
//
//	0            8          12                 16  17
//	+------------+----------+------------------+---+----
//	| Offset     | Length   | depends on magic | M | ...
//	+------------+----------+------------------+---+----
//
// Integers are big-endian. Length counts the bytes after itself, and is at least 14.
//
// # Batch, format v2
//
// Numbers above a box are byte positions.
//
//	0            8          12         16  17        21
//	+------------+----------+----------+---+---------+
//	| BaseOffset | Length   | LeaderEp | 2 | CRC-32C |
//	+------------+----------+----------+---+---------+
//	21     23          27             35             43
//	+------+-----------+--------------+--------------+
//	| Attr | LastDelta | BaseTime     | MaxTime      |
//	+------+-----------+--------------+--------------+
//	43           51       53        57      61
//	+------------+--------+---------+-------+-----------
//	| ProducerID | PEpoch | BaseSeq | Count | records ...
//	+------------+--------+---------+-------+-----------
//
// The CRC covers Attr to the end, so a broker may set BaseOffset and LeaderEp without recomputing it. A bit flip in
// these fields can be detected only by comparing the batch with its neighbors.
//
//	Attr bit  6               5        4              3            2 1 0
//	          delete horizon  control  transactional  append time  codec
//
// A record is a zigzag varint length and then (v = zigzag varint):
//
//	attributes i8 | timestamp delta v | offset delta v | key length v, key |
//	value length v, value | header count v | { key length v, key, value length v, value } ...
//
// Compression applies to all records together. The header is never compressed.
//
// # Message, formats v0 and v1
//
//	0            8          12      16  17    18 (v1 only)   v0 18, v1 26
//	+------------+----------+-------+---+------+-------------+------------------------
//	| Offset     | Length   | CRC   | M | Attr | Timestamp   | key length i32, key,
//	+------------+----------+-------+---+------+-------------+ value length i32, value
//
// The CRC is CRC-32 (IEEE) and covers everything from the magic to the end. A compressed set is a single message, the
// wrapper, whose value is a compressed message set. The wrapper has the offset of its last inner message. Inner offsets
// are absolute in v0, and relative to the first message in v1.
//
// # Rules
//
//   - LastDelta >= Count-1. They differ only if compaction has removed records.
//   - Compaction preserves LastDelta, BaseOffset and BaseSeq. Count may drop to 0.
//   - With append time, every record's timestamp is MaxTime, regardless of its delta.
//   - With a delete horizon, BaseTime holds the time until which tombstones and markers are kept (KIP-534), and
//     timestamp deltas are relative to it.
//   - A negative length means null. A null value is a tombstone; an empty value is not.
//   - LZ4 in format v0 deliberately has a wrong frame header checksum, for compatibility with Kafka 0.8. Readers must
//     ignore it, and writers must reproduce it.
//   - A Batch does not own its bytes and is valid only as long as they are.
//   - A compressed batch stays compressed on disk and in fetch responses. Only validation, compaction,
//     down-conversion and lookups by timestamp decompress it.
//
// # Memory
//
// Compressed records are read as a stream, so memory does not depend on their decompressed size. A record above 1 MiB
// is validated field by field and never held. If its bytes are needed, a second stream decompresses them again (see
// Field). Large blocks and windows, and the output of recompression, are reserved in a budget that the process shares
// (budget.go). A lease of that budget is taken after any other lock, and before budget.mu. Its holder only computes, so
// the wait for a lease always ends.
//
// # Performance
//
//   - Validation checks records of the usual form without decoding them, and compares a run of records that have the
//     same sizes and timestamp with its first record.
//   - `gregor check` processes a batch in pieces of 24 KiB, so that the checksum and the structure of a piece are
//     verified while it is in the L1 cache. It compares encoded varints instead of decoding them.
//   - Validation decompresses into a pooled buffer with a pooled decoder, and allocates nothing. Only large batches, or
//     very many at once, take the lock of the decompression budget. Recompression to zstd shares at most one encoder
//     per CPU, which limits its memory.
//   - gzip depends on the inflate loop of klauspost/compress 1.21, which is almost twice as fast as earlier ones. The
//     library uses it only for a few reader types, so the bytes.Reader must not be wrapped.
//   - A Snappy decoder without branches is slower for binary data and tiny batches. Avoiding the gzip reader's copies
//     gains almost nothing.
//
// # Sources
//
// The formats are those of KIP-98 (v2), KIP-82 (headers) and KIP-32 (v1); KIP-390 defines the compression levels.
// The corresponding Kafka classes are DefaultRecordBatch, DefaultRecord, LegacyRecord and LogValidator.
package record
