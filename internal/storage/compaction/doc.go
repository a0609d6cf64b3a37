// Package compaction compacts one log: it keeps only the last record of each key (Kafka's Cleaner and SkimpyOffsetMap;
// KIP-58 and KIP-534). Package cleaner decides which log to clean and when.
//
// # Cleaning a log
//
//	 clean                      dirty                        not cleaned
//	+-----------+-----------+  +-----------+-----------+    +-----------+
//	| segment 0 | segment 1 |  | segment 2 | segment 3 |    | active    |
//	+-----------+-----------+  +-----------+-----------+    +-----------+
//	                            1. build the offset map: which record of each key survives
//	 2. rewrite the clean and the dirty segments, merging small neighbors
//	+-----------------------+  +-----------------------+
//	| 0.log.cleaned         |  | 2.log.cleaned         |   3. swap in, one group at a time
//	+-----------------------+  +-----------------------+      (commitlog.ReplaceSegments)
//
// The offset map holds the last offset of each key in the dirty part. Records without a key and records of aborted
// transactions are left out. If the map fills up, the round ends at that offset, even in the middle of a segment or
// batch, and that offset becomes the next checkpoint. The rest of the segment is copied, and the next round continues
// from there. Both phases read whole chunks, hash a few hundred records, prefetch their slots and only then look them
// up. Cache misses dominate the cost, and this order lets them overlap.
//
// The first matching rule decides what happens to a batch, and then to each of its records:
//
//	data of an aborted transaction         dropped
//	marker whose transaction has records   kept
//	any other marker                       gets a delete horizon; dropped once that has passed
//	any other batch                        filtered record by record
//
//	record past the end of the map         kept
//	record without a key                   dropped
//	superseded record                      dropped
//	tombstone past its delete horizon      dropped
//	any other record                       kept; a batch with a tombstone gets a delete horizon
//
// The first cleaning that reaches a tombstone sets its delete horizon to the current time plus delete.retention.ms.
//
// Batches that lose no record are copied unchanged, many per write. A batch that loses some records is rebuilt with
// the same offsets, sequence, producer, codec and format. A batch that loses all records is dropped, but its header
// is kept if it is the last batch of an active producer or of the cleaned range.
//
// # Rules
//
//   - The dirty range is flushed before anything is removed, so that a power failure cannot lose a record after the
//     older record that it supersedes was removed.
//   - Every key keeps its last record after any crash, error or cancellation. Groups are swapped in from oldest to
//     newest, so a tombstone is never removed before the records that it deletes.
//   - Every batch is validated before it is used. A corrupt segment is not rewritten, so that its quarantined bytes
//     remain available for repair (docs/decisions/0005). All later tombstones and markers are kept.
//   - A batch that has a valid checksum but cannot be decoded is copied. All later tombstones and markers are kept.
//   - No tombstone or marker is removed while another replica may lack it (Plan.KeepTombstones).
//   - A tombstone that is kept for one of these reasons gets its delete horizon only when that reason has ended.
//   - Keys are compared by a 128-bit digest with a secret key (see hasher).
//   - Messages in formats v0 and v1 keep their format, as in Kafka 3 and earlier. Their tombstones are removed once
//     their segment is delete.retention.ms older than the newest clean segment.
//   - The transaction index of the output lists the aborted transactions that consumers still need: those that had
//     records when their marker was kept.
//   - The output gets the modification time of the newest source segment.
//   - The records of an undecided transaction are copied unchanged. They supersede no other record, and no later marker
//     or tombstone is removed.
//
// # Performance
//
//   - The map starts with 32,768 slots and doubles, so a small key set stays in the CPU cache. Slots are ordered by
//     digest, which makes growing a sequential copy.
//   - The key hash needs six multiplications for 16 bytes, about a quarter of the cost of MD5.
//   - When a batch loses records, only the leading fields of the remaining records are encoded again. If the base
//     timestamp is unchanged, the records are copied as they are.
package compaction
