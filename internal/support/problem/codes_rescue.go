package problem

// The problems of gregor serve --read-only.
var (
	// The broker is read-only. It was started with `--read-only`, and forgets committed offsets when it stops.
	//
	// By itself: It does not end.
	//
	// What to do: Mirror its topics or back them up; see [Rescue](rescue.md).
	ReadOnly = define("read-only", Metadata, Notice)

	// Replicas are served under the name that an undelete has given their topic.
	//
	// By itself: It does not end.
	//
	// What to do: Read the topic under its new name.
	ReadOnlyRenamed = define("read-only-renamed", Metadata, Notice)

	// The metadata does not describe all directories.
	//
	// By itself: It does not end.
	//
	// What to do: Add the directory of a node with newer metadata with `--data`. Without a metadata log, topics come
	// from the directory names, so their last partitions may be missing. They show unlimited retention, so that a copy
	// deletes nothing. If groups are missing, set the former cluster's `offsets.topic.num.partitions`.
	ReadOnlyMetadata = define("read-only-metadata", Metadata, Warning)

	// Directories have no cluster ID. The read-only broker assumes that they belong together.
	//
	// By itself: It does not end.
	//
	// What to do: If they are from different clusters, serve them separately.
	ReadOnlyUnidentified = define("read-only-unidentified", OtherCluster, Warning)

	// The cluster's users and ACLs may not apply.
	//
	// By itself: It does not end.
	//
	// What to do: Listen on 127.0.0.1, or configure authentication and add a directory with an intact metadata log.
	ReadOnlyUnprotected = define("read-only-unprotected", Security, Warning)

	// Directories are not served. They are deleted, stray or unfinished, or belong to another topic with the same name.
	//
	// By itself: It does not end.
	//
	// What to do: If you need their records, see
	// [Deleted and stray partitions](rescue.md#deleted-and-stray-partitions).
	ReadOnlyUnserved = define("read-only-unserved", SetAside, Warning)

	// No directory has a usable replica of some partitions.
	//
	// By itself: It does not end.
	//
	// What to do: Add the other brokers' directories with `--data`. Such a partition has no leader, and lists the
	// brokers that had it, or 999998 if they are unknown. The groups of a missing partition of `__consumer_offsets`
	// appear as new.
	ReadOnlyMissing = define("read-only-missing", OfflineReplicas, Warning)

	// Served replicas are corrupt, or were not verified.
	//
	// By itself: It does not end.
	//
	// What to do: Add the directory of another replica. Competing replicas are verified only up to 1 GiB in total. Add
	// `--verify-replicas`, so that an intact one is served.
	ReadOnlyCorrupt = define("read-only-corrupt", CorruptData, Warning)

	// A served log may end before or after its last committed record. Records above the checkpointed high watermark are
	// served, because the checkpoint lags. A transaction without a marker stays open, so `read_committed` consumers
	// stop at it.
	//
	// By itself: It does not end.
	//
	// What to do: Add the directory of an in-sync replica. Read past an open transaction with
	// `isolation.level=read_uncommitted`.
	ReadOnlyLogEnd = define("read-only-log-end", Replication, Warning)

	// Remote records are not served.
	//
	// By itself: It does not end.
	//
	// What to do: Add `--tier` or the cluster's tier settings. The broker only reads the store, and needs the metadata
	// log and all partitions of `__remote_log_metadata`.
	ReadOnlyLocal = define("read-only-local", TieredStorage, Warning)
)
