// Package journal lets the small appends to all logs of a log directory share one write and one sync (group commit).
// docs/decisions/0063 has the reasons for the design.
//
// A log writes each batch to its segment at once, as Kafka does. To make such batches durable, the [Journal] copies
// them from the page cache into the file gregor-journal, and syncs only that file. The copy, an entry, protects the
// batches until their segment is synced. Only [Replay] reads entries, at a startup.
//
// # Rules
//
//   - The entries of a log are contiguous with its synced bytes. The names of its directory and its segment are durable
//     before the first entry is written.
//   - Before anything but an append changes a log, the log calls [Journal.Void]. That syncs its records, and then stores
//     that its entries no longer apply.
//   - An entry is overwritten only after its segment is synced, and after a later frame has stored that fact. If the
//     sync of a segment has failed, its entries stay for the next startup.
//   - Replay only adds bytes to existing segments. It never replaces a valid batch, and it sets aside what does not fit.
//   - A log that the journal cannot serve syncs its own files. That applies to large appends, and to all appends while
//     the journal is full or cannot be written.
//   - The file has no entry that is older than about a minute, and none after a clean shutdown. Its header stays, so
//     that its absence shows a loss.
//
// # Format, version 1
//
// Integers are big-endian, and checksums are CRC-32C. The file consists of chunks of equal size. The first one begins
// with the header, which never changes:
//
//	0                  16        20           24     32         36
//	+------------------+---------+------------+------+----------+
//	| "gregor-journal" | version | chunk size | salt | checksum |
//	+------------------+---------+------------+------+----------+
//
// A chunk holds frames, and after them zeros or the rest of older frames. No frame spans two chunks.
//
//	0      8          12     16       24       32       40
//	+------+----------+------+--------+--------+--------+-------------
//	| salt | checksum | size | number | synced | oldest | entries ...
//	+------+----------+------+--------+--------+--------+-------------
//
//	salt      is random for each file, so that the records of a client cannot pass for a frame
//	checksum  covers the rest of the frame
//	size      is that of the entries
//	number    increases by one from frame to frame
//	synced    is the last frame that was durable before this one was written
//	oldest    is the first frame that is still needed; the highest value in the file applies
//
// An entry begins with its kind (1 byte), the size of the topic's name (1), that name, and the partition (4). A void,
// kind 0, has nothing else, and cancels the earlier entries of the partition. Kind 1 continues with batches:
//
//	+----------+-------------+----------+--------+------+-------------
//	| topic ID | base offset | position | anchor | size | batches ...
//	+----------+-------------+----------+--------+------+-------------
//	     16           8           4         4       4
//
// The base offset names the segment, and the position is that of the batches in it. The anchor is the checksum of the
// 128 bytes before that position, or of as many as there are.
//
// A frame from oldest on that is missing or invalid is corrupt if another frame calls it synced, and so is a file that
// ends within a chunk that was synced. Otherwise a power loss has torn the frame, and neither it nor any later one was
// acknowledged.
//
// # Space
//
// The file grows one chunk at a time, up to a fixed limit, and always reuses its first free chunk. A new chunk is filled
// with zeros, because a sync is fastest if it changes no metadata. The background flush of package logdir usually frees
// the chunks. The journal syncs logs itself if they occupy half of it, or have occupied it for a whole tick. It cuts
// off the chunks that it has not needed during a tick, and starts a new file after a tick without a write.
//
// # Concurrency
//
// One goroutine, the committer, runs while there is work, and alone uses the file. It takes all waiting logs as one
// group and never waits for more. A second goroutine syncs the logs whose entries must go, with up to 16 workers. An
// idle journal has no goroutine, timer or buffer. Journal.mu is a leaf lock, and is not held during a call to a [Log].
package journal
