// Package storage is the folder of the storage engine, which keeps Kafka's files and knows nothing about requests or
// other nodes. docs/internals/storage.md has the fault model and the rules that span packages. The file formats are
// those of Kafka 4.4, and all their integers are big-endian. From top to bottom:
//
//	logdir                 all logs of a broker: loading, retention, flushing, checkpoints and moves
//	cleaner, compaction    which log to compact, and when; the compaction of one log
//	commitlog              one partition's log: append, read, roll, flush, truncate and repair
//	journal                group commit: the small appends of a log directory share one sync
//	recovery               loads a partition's directory in three stages: scan, plan and apply
//	remote, objectstore    the objects of a remote segment, and their cache; a folder, S3 or Azure
//	logmatch               the one comparison of two copies of a log
//	discard                the reasons for destroying data, and the directories that are set aside instead
//	txnindex               which transactions are aborted, undecided or open
//	producer, epoch        producer state and its snapshots; the leader epoch cache
//	segment                one .log file, its indexes, and the quarantine of corrupt ranges
//	record, crc32c         batches in formats v0 to v2, codecs and validation; their checksum
//	checkpoint             small text files, such as checkpoints and meta.properties
//	diskspace, diskhealth  count disk space as it is written; detect full, slow and hanging disks
//	diskqueue, pagecache   limit the threads of file operations; hints for the page cache
//	dirmap                 finds the log directory of a path
//	overlay                a copy-on-write file system, for a broker that must not change its disk
package storage
