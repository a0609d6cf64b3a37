package problem

// The problems of disks and replicas.
var (
	// A log directory has failed.
	//
	// By itself: Other in-sync replicas take over, but the directory stays offline until a restart. The broker exits
	// when its last directory fails.
	//
	// What to do: Repair or [replace the disk](recovery.md#replace-a-disk), and restart the broker.
	DiskOffline = define("disk-offline", Disk, Error)

	// A broker cannot read the size of the volume of a log directory, usually because the directory was removed or unmounted.
	// Only the commands and the console report this.
	//
	// By itself: The directory goes offline when a write to it fails.
	//
	// What to do: Check that the directory exists and is accessible. If it is gone,
	// [replace the disk](recovery.md#replace-a-disk).
	DiskUnreadable = define("disk-unreadable", Disk, Warning)

	// A disk is full. Producers get KAFKA_STORAGE_ERROR.
	//
	// By itself: Other in-sync replicas take over. Retention continues, and writes resume when space is free.
	//
	// What to do: Find the largest topics with `gregor log-dirs describe`. Then
	// [enlarge the disk or delete data](operations.md#full-and-stalled-disks), but do not delete segment files by hand.
	DiskFull = define("disk-full", Disk, Error)

	// A write or a sync does not return.
	//
	// By itself: Other in-sync replicas take over, and the broker resumes when the disk responds.
	//
	// What to do: Check the device and the kernel's log. If healthy syncs take that long, raise
	// `gregor.disk.stall.timeout.ms`.
	DiskStalled = define("disk-stalled", Disk, Error)

	// Most syncs in a log directory have taken 100 ms or more for 15 seconds, which delays writes. Or a background
	// operation takes long, although no client waits for it.
	//
	// By itself: Replicas on much faster disks [take over](operations.md#slow-disks) until the disk is fast again. A
	// background operation that does not end becomes `disk-stalled` after 5 minutes.
	//
	// What to do: Check the device, its load, and the IOPS limit or burst credits of a cloud volume.
	// `gregor_disk_operations_waiting` shows an overload.
	DiskSlow = define("disk-slow", Disk, Notice)

	// The log of a replica is missing or has failed.
	//
	// By itself: The broker reopens a log after a failed write, and copies a missing directory from the leader.
	//
	// What to do: Search the broker's log for the partition. If the `log is corrupt and cannot be opened`,
	// [repair the directory](rescue.md#repair-a-log-directory). If it is `skipped`, see
	// [Stray and skipped partitions](recovery.md#stray-and-skipped-partitions).
	ReplicasOffline = define("replicas-offline", OfflineReplicas, Error)

	// The disk with the only replica of a partition is missing or has failed.
	//
	// By itself: The partition stays offline, because the broker cannot tell a lost disk from one that is not mounted.
	//
	// What to do: Mount the disk and restart the broker, or
	// [give its records up](recovery.md#only-replica-on-a-lost-disk).
	DiskLost = define("disk-lost", OfflineReplicas, Error)

	// Replicas of the node are not in sync. Only `/health/in-sync` and `/health/rejoined` report this.
	//
	// By itself: It ends when they have copied what they missed.
	//
	// What to do: Wait before you restart the next node. If this lasts, see [`under-replicated`](#under-replicated).
	CatchingUp = define("catching-up", Replication, Error)

	// Writes with `acks=all` fail, because the ISR is too small or an in-sync follower has stopped fetching.
	//
	// By itself: Writes resume when enough followers have caught up.
	//
	// What to do: Start the followers, or check their disks and connections. Lowering `min.insync.replicas` also
	// restores writes to a small ISR, but fewer copies then protect them.
	WritesFailing = define("writes-failing", Replication, Warning)

	// Consumers cannot read corrupt or lost offsets. They get CORRUPT_MESSAGE there, and the rest of the log is served.
	//
	// By itself: The broker repairs them within seconds if another in-sync replica has them.
	//
	// What to do: See [Corrupt data](recovery.md#corrupt-data). While a replica that may have the offsets is down, new
	// followers and reassignments wait at them. Start its broker, or run `gregor cluster unregister ID --force`. A
	// compacted topic keeps all later tombstones until the hold ends.
	//
	// In an internal topic, the coordinator waits up to 30 seconds for the repair, and then logs
	// `skipped corrupt offsets`. A group may then resume from an older offset.
	RecordsCorrupt = define("records-corrupt", CorruptData, Warning)

	// The oldest segments of a log are missing, and consumers start after them.
	//
	// By itself: The broker repairs them from another replica if it can.
	//
	// What to do: If you removed the files on purpose, do nothing: the notice ends when retention passes the offsets. A
	// compacted topic keeps its tombstones until you [accept the hold](data-safety.md#holds). To get the records back,
	// start a replica that has them, or use [`gregor repair --from`](rescue.md#repair-a-log-directory). Consumers wait
	// at most 30 seconds for a replica that is down. If the whole directory was lost, the notice can include offsets
	// that retention had deleted.
	OldestMissing = define("oldest-missing", CorruptData, Notice)

	// A power loss or an unclean election has left a gap, which consumers skip. If no replica knows how many records
	// are lost, the gap has [a billion offsets](data-safety.md#offsets-after-a-loss).
	//
	// By itself: The notice ends after a day, or when the broker stops.
	//
	// What to do: Nothing is needed. A [power loss](recovery.md#power-loss) takes no records unless a
	// [flush key](operations.md#background-syncs) is set.
	UnsyncedLost = define("unsynced-lost", CorruptData, Notice)

	// Records are set aside that may be committed and that the cluster lacks.
	//
	// By itself: The broker removes the directory once it is redundant, or retention would have deleted its records.
	//
	// What to do: [Save the records that you need, and remove the directory](data-safety.md#data-that-is-set-aside).
	// `gregor set-aside list` shows the reason:
	//
	// | reason | cause |
	// |---|---|
	// | `diverged` | The leader lacks the records, or a recovery has replaced the metadata log. |
	// | `reassigned` | The partition moved away while this replica was out of sync. |
	// | `rebuilt` | The follower had to copy its log again. |
	// | `unmatched`, `skipped` | The metadata does not explain the directory, so metadata may be lost. |
	//
	// The other reasons do not affect the health. Directories that are `unsynced` (after a power loss), `topic-deleted`
	// or `source-deleted` (by a mirror's source) go by themselves when they are redundant. Those that are
	// `topic-absent` or `unrecorded` (renamed by Kafka) stay until you remove them.
	RecordsSetAside = define("records-set-aside", SetAside, Warning)

	// Records are set aside, but the topic allows unclean elections, or compaction explains the difference.
	//
	// By itself: The broker removes them when retention would have deleted them.
	//
	// What to do: Nothing is needed. To free the space now, [accept the hold](data-safety.md#holds).
	RecordsKept = define("records-kept", SetAside, Notice)

	// A kind of state, such as partitions, groups or producer IDs, is close to its [memory limit](operations.md#sizing-a-broker).
	// The message names the kind, and the client that creates most of it.
	//
	// By itself: State that is idle gives way. At the limit, only new state of that kind is refused.
	//
	// What to do: Make the application reuse its groups and producers, or delete those that are not needed. Otherwise raise the
	// broker's memory limit, or add brokers and run `gregor cluster rebalance`.
	MemoryShort = define("memory-short", Memory, Warning)
)
