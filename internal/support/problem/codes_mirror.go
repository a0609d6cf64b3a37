package problem

// The problems of mirrors.
var (
	// Partitions no longer follow the source.
	//
	// By itself: They keep their records, because they may have the last copy.
	//
	// What to do: `gregor mirror describe` gives the reason, and [Failed partitions](mirroring.md#failed-partitions)
	// the remedy. A partition also fails if the source is a read-only broker whose log starts after the end of the
	// copy.
	MirrorFailed = define("mirror-failed", Mirror, Warning)

	// Partitions are not being copied, or their lag is unknown.
	//
	// By itself: The mirror reconnects and resumes.
	//
	// What to do: `gregor mirror describe` gives the reason. Check the network, the credentials and the permissions at
	// the source. If the source is lost, [fail over](mirroring.md#fail-over).
	MirrorStalled = define("mirror-stalled", Mirror, Warning)

	// Compacted partitions may have missed tombstones.
	//
	// By itself: The mirror reads the source again to find the deleted keys.
	//
	// What to do: Wait. If you have failed over before that, delete those keys again.
	MirrorTombstonesLate = define("mirror-tombstones-late", Mirror, Warning)

	// Partitions are more than 5 minutes behind the source. A failover would lose that much.
	//
	// By itself: It ends when the mirror has caught up, as after a long first copy.
	//
	// What to do: Raise `--throttle` or `--memory` with `gregor mirror alter`, and check the bandwidth and the source's
	// quotas.
	MirrorBehind = define("mirror-behind", Mirror, Warning)

	// The source has recreated a topic, and the copy of the earlier one waits for the delay.
	//
	// By itself: The new topic is copied after the [delay](mirroring.md#retention).
	//
	// What to do: Save the records that you need. To end the wait, delete the copy.
	MirrorTopicRecreated = define("mirror-topic-recreated", Mirror, Warning)

	// The source has deleted records before they were copied. It is a notice if an application has purged them.
	//
	// By itself: The mirror continues after the missed offsets, and aborts the transactions that were open there. The
	// problem ends after an hour.
	//
	// What to do: Lengthen the retention at the source, or reduce the lag.
	MirrorMissedRecords = define("mirror-missed-records", Mirror, Warning)

	// The source has received records after a promotion.
	//
	// By itself: It does not end.
	//
	// What to do: Move the remaining producers, and copy those records yourself. `gregor mirror delete` ends the check.
	MirrorSourceWritten = define("mirror-source-written", Mirror, Warning)

	// A promotion is not complete.
	//
	// By itself: The mirror continues the promotion.
	//
	// What to do: If this lasts, see what `gregor mirror describe` reports for the partitions.
	MirrorPromoting = define("mirror-promoting", Mirror, Warning)

	// Topics of the source cannot be listed or followed.
	//
	// By itself: The mirror retries.
	//
	// What to do: Check the connection and the permissions at the source. An unrelated local topic with the same name
	// is a conflict. Delete it, or exclude it from the mirror.
	MirrorTopicsFailing = define("mirror-topics-failing", Mirror, Warning)

	// Group offsets cannot be copied. After a failover, consumers would repeat more records.
	//
	// By itself: The mirror retries.
	//
	// What to do: Check the source's group coordinators and the mirror's permissions. `gregor mirror describe` names
	// the groups.
	MirrorGroupsFailing = define("mirror-groups-failing", Mirror, Warning)

	// ACLs or quotas cannot be copied. The first failure is a notice.
	//
	// By itself: The mirror retries. While the source's ACLs cannot be read, new topics wait. Existing copies continue
	// after 20 seconds under the earlier ACLs, unless those may give them more readers.
	//
	// What to do: Check the source and [the mirror's permissions](mirroring.md#authentication-and-secrets).
	MirrorAccessFailing = define("mirror-access-failing", Mirror, Warning)

	// Some ACLs or quotas are not copied. A mirror skips a Deny that would keep the brokers from their own topics.
	//
	// By itself: It does not end.
	//
	// What to do: Create those that you need on this cluster. See [What is copied](mirroring.md#what-is-copied).
	MirrorAccessSkipped = define("mirror-access-skipped", Mirror, Notice)

	// The mirror is paused. The first 5 minutes are a notice.
	//
	// By itself: It does not end.
	//
	// What to do: Run `gregor mirror resume NAME`.
	MirrorPaused = define("mirror-paused", Mirror, Warning)

	// A drill is running. The first 5 minutes are a notice. Nothing is copied to its topics.
	//
	// By itself: It does not end.
	//
	// What to do: [End the drill](mirroring.md#run-a-drill).
	MirrorDrill = define("mirror-drill", Mirror, Warning)

	// Applications of the source could not authenticate here or would be denied, or copies have more readers than at the source.
	//
	// By itself: It does not end. A copy with [more readers](mirroring.md#readers-of-the-copies) gets no new records.
	//
	// What to do: Create the source's SCRAM users here, because passwords cannot be copied. If the source has an
	// authorizer, enable one here, and give the mirror `--acls`. [State with `--without`](mirroring.md#monitoring) what is missing on purpose.
	MirrorAccessDiffers = define("mirror-access-differs", Mirror, Warning)

	// The source's schemas are not copied. It is a notice if they are only not served or not enforced here.
	//
	// By itself: It does not end.
	//
	// What to do: If clients need them, add `_schemas` to the mirror's topics, enable the registry, and set the
	// validation configs on the copies. Otherwise give the mirror `--without schemas`.
	MirrorSchemasMissing = define("mirror-schemas-missing", Mirror, Warning)

	// Topics are read-only while they are restored from a backup.
	//
	// By itself: It ends when the restore is complete.
	//
	// What to do: If the command was interrupted, repeat `gregor backup restore` with the same flags and `--backup ID`.
	// To give up, run `gregor mirror delete NAME --delete-topics` with the name that `gregor mirror list` shows.
	RestoreIncomplete = define("restore-incomplete", Mirror, Warning)
)
