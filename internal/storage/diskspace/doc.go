// Package diskspace accounts for disk space as it is written, so that a node with full disks can still start, elect a
// controller, serve reads and delete data.
//
// Two things protect that work. The reserve (gregor.disk.reserve.bytes) is free space that producers may not use. The
// reserve file holds a further quarter of that size, which other programs cannot take. When an operation fails for lack
// of space, the file shrinks and the operation is repeated. Each kind of writer stops at its own limit; see Use.
//
// Appends call Dir.Take, because only the log knows for whom it writes. All other writes are limited by their file
// names, in the file system that Ledger.FS returns.
//
// # Order of writers on a full disk
//
// A node counts its writes against the disk reserve (docs/operations.md#disk-reserve) as they happen, also across log
// directories that share a file system. "The file" below is gregor-reserve.
//
//	writes                                                                 stop when
//	------                                                                 ---------
//	producers; moves between log directories                               only the reserve is free
//	followers, compaction and repair                                       half of the reserve is free
//	indexes, producer snapshots and transaction summaries of user topics,  7/8 of the file are left
//	  at startup and shutdown
//	new partitions of user topics: their directories, partition.metadata   3/4 of the file are left
//	  and metadata records
//	indexes, producer snapshots and transaction summaries at other times;  1/2 of the file is left
//	  transaction markers; followers that copy an earlier leader epoch
//	consumer offsets and the other internal topics                         1/4 of the file is left
//	indexes of the internal topics                                         1/8 of the file is left
//	checkpoints and other small files                                      1/16 of the file is left
//	the metadata log; log start offsets; the replay of the journal         nothing is left
//
// The file of a spooled request counts as free space, so it never makes its directory full. It stops growing when 3/4 of
// the reserve are left, and the appends beside it when half are.
//
// A clean shutdown needs up to 12 KiB for each partition that was written. If that exceeds the limit above, the node
// exits with status 1, and the next startup recovers the logs. The rest of the file remains for consumer groups and
// elections.
//
// A startup needs 2 KiB per partition, up to a quarter of the file's full size, and at least 128 KiB. If the disk and
// the file have less, the node empties deleted segments and removes offset indexes. As a last resort, it removes
// __cluster_metadata-0/partition.metadata and leader epochs. It logs the first 40 names. The next startup or shutdown
// with free space writes partition.metadata again. Until then, `gregor check` prints a note.
//
// This happens before recovery, so the node keeps everything by which recovery tells lost records from deleted ones:
//
//   - the name of each .log.deleted file, and also its contents if the file has another hard link;
//   - the index of a segment that is missing, starts below its base offset, or ends in a partial batch or before its
//     indexes;
//   - leader epochs that do not begin with the first segment, or that pass the end of the last one.
//
// # Concurrency
//
// reserveFile.token is taken after any other lock. It is held while gregor-reserve is resized and synced, and only
// operations that have failed for lack of space wait for it. With 16 GiB free, the space of segments is counted in
// units of 256 KiB, so partitions rarely share a counter.
package diskspace
