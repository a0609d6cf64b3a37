package problem

// The problems of tiered storage.
var (
	// Requests to the object store fail. Consumers of remote records wait, and other clients continue.
	//
	// By itself: The broker retries, and resumes its uploads. Segments stay on the local disk meanwhile, so watch the
	// free space.
	//
	// What to do: Check the store, the network and the credentials, or mount the folder. `unexpected response` means
	// that the endpoint is not S3 or Azure, or that a gateway has responded with its own page.
	TierStoreFailing = define("tier-store-failing", TieredStorage, Warning)

	// Uploads or deletions make no progress, although the store accepts a small object.
	//
	// By itself: The broker cancels and repeats them.
	//
	// What to do: Check the store, a proxy's limits on large requests, and the network's MTU.
	TierRequestsStalled = define("tier-requests-stalled", TieredStorage, Warning)

	// The uploads or deletions of some partitions fail.
	//
	// By itself: The broker retries.
	//
	// What to do: `gregor explain TOPIC` shows the error. Check the permission to delete objects, and whether
	// `__remote_log_metadata` is online. A [corrupt segment](#records-corrupt) stops its partition's uploads until it
	// is repaired or deleted.
	TierPartitionsFailing = define("tier-partitions-failing", TieredStorage, Warning)

	// Partitions are written faster than they are uploaded.
	//
	// By itself: Segments wait on the local disk until the uploads catch up.
	//
	// What to do: Raise `remote.log.manager.copy.max.bytes.per.second` or `remote.log.manager.copier.thread.pool.size`.
	// `gregor explain TOPIC` shows which one the upload waits for.
	TierUploadsLagging = define("tier-uploads-lagging", TieredStorage, Warning)

	// Consumers cannot read remote records. They get KAFKA_STORAGE_ERROR, and skip nothing.
	//
	// By itself: The broker repeats the downloads until they succeed.
	//
	// What to do: `gregor tier status` shows the error. After `InvalidObjectState`, move the objects back from the
	// archive class. If a key is missing, add it to `rsm.config.encryption.key.pairs` and restart the broker. Otherwise
	// check any proxy, and the permission to list the bucket.
	TierReadsFailing = define("tier-reads-failing", TieredStorage, Warning)

	// Remote objects are corrupt or missing. Consumers get CORRUPT_MESSAGE.
	//
	// By itself: The broker reads another remote segment if one has the offsets.
	//
	// What to do: Remove any lifecycle rule that expires objects. Find all such objects with `gregor tier check`, and
	// put them back from a copy of the bucket. Without a copy, `gregor topics delete-records` gives up their records
	// and all earlier ones.
	TierObjectsCorrupt = define("tier-objects-corrupt", TieredStorage, Warning)

	// A broker cannot read uploads, so it keeps its local copies.
	//
	// By itself: It ends when the broker can read the objects.
	//
	// What to do: Give all brokers the same tier and key pairs. Put missing objects back, or delete their records.
	TierUploadsUnreadable = define("tier-uploads-unreadable", TieredStorage, Warning)

	// The broker does not change the tier, because it cannot show that its cluster owns it. It keeps its local
	// segments, so watch the free space.
	//
	// By itself: The broker checks again every 15 seconds.
	//
	// What to do: Remove the cause, or [claim the tier](rescue.md#frozen-tier).
	//
	// | the message says | remedy |
	// |---|---|
	// | `is not this cluster's tier`, `is not shared with the brokers` | Mount the folder, or give all brokers the right URL. |
	// | `is a stale or partial copy` | Complete the copy. If the segments were deleted on purpose, run `gregor tier rebuild`, and claim the tier if it stays frozen. |
	// | `this cluster was replaced`, `was started from a copy` | Stop this cluster. |
	// | `metadata that this broker has not received` | Wait until the broker reaches the active controller. |
	// | `was rolled back to a snapshot or is a copy`, `started from the same data directories` | Stop any copy, and claim the tier on the cluster that stays. |
	// | `is the tier of another cluster that has the topic` | Give a restored or promoted cluster a prefix of its own. |
	// | `cannot write to` | Enlarge the store, or shorten retention. If health prints a `gregor.tier.claim`, deletions need it. |
	// | `cannot verify` | Make the store available. Exclude `gregor-state/` from lifecycle rules that archive objects. |
	// | `would write plain text`, `key pair` | Give all brokers the tier's encryption keys. |
	TierFrozen = define("tier-frozen", TieredStorage, Warning)

	// Offsets are in neither tier.
	//
	// By itself: It does not end.
	//
	// What to do: Consumers get KAFKA_STORAGE_ERROR at the gap. The partition deletes no segments until the local ones
	// alone exceed `retention.bytes`, so watch the free space. Run
	// [`gregor tier rebuild`](rescue.md#rebuild-lost-metadata). If the bucket lacks the offsets too,
	// [accept the hold](data-safety.md#holds). Consumers then skip the gap, and transactions that overlap it can be
	// incomplete.
	TierGap = define("tier-gap", TieredStorage, Warning)

	// A leader waits until it has found the end of the tier.
	//
	// By itself: It ends when the leader can read the tier.
	//
	// What to do: After a lost disk, an unclean election or a rollback, a leader continues after the end of the tier,
	// and aborts the transactions whose commit the tier lacks. It serves nothing until it has read
	// `__remote_log_metadata` and the store, so make both available. If you [accept the hold](data-safety.md#holds)
	// instead, the leader has no producer state, and may reuse the offsets of uploaded records.
	TierDelaysLeader = define("tier-delays-leader", TieredStorage, Warning)

	// The tier has segments of a topic that the metadata has lost.
	//
	// By itself: It does not end.
	//
	// What to do: To keep the records, copy them with
	// [`gregor tier restore --to`](rescue.md#restore-a-cluster-from-the-bucket). To delete them,
	// [accept the hold](data-safety.md#holds).
	TierUnknownTopic = define("tier-unknown-topic", TieredStorage, Warning)

	// A topic has remote segments, but is not tiered. The broker keeps the objects, because the metadata may have gone
	// back.
	//
	// By itself: It does not end.
	//
	// What to do: To keep the records, see [Lost tiering config](rescue.md#lost-tiering-config). To delete them, set
	// `remote.log.delete.on.disable=true`.
	TierConfigLost = define("tier-config-lost", TieredStorage, Warning)

	// `__remote_log_metadata` cannot be created or read. Uploads and remote reads can stop.
	//
	// By itself: The broker retries.
	//
	// What to do: Never delete the topic. Start the brokers of its offline partitions, and give the brokers Read and
	// Write on it. If the error names a key for its number of partitions, set the number that it was created with. If a
	// batch is corrupt on all replicas, run [`gregor tier rebuild`](rescue.md#rebuild-lost-metadata).
	TierMetadataFailing = define("tier-metadata-failing", TieredStorage, Warning)

	// `__remote_log_metadata` has lost records.
	//
	// By itself: It does not end.
	//
	// What to do: Run [`gregor tier rebuild`](rescue.md#rebuild-lost-metadata). It leaves out the partitions that Kafka
	// leads, and segments that Aiven's plugin stored under another prefix. It reports why it skips a segment:
	//
	// | skipped as | meaning |
	// |---|---|
	// | `deleted` | The segment ends before the log start offset. If its partition has no later segment, the tier can stay [frozen](#tier-frozen) until you accept the hold. |
	// | `incomplete`, `corrupt` | An object is missing, short or unreadable. |
	// | `other-history`, `discarded` | The segment is from a rollback, a clone or an unclean election. |
	// | `past-log-end` | The leader's log does not reach it. If no replica does, only `gregor tier restore` recovers it. |
	// | `ambiguous` | Two different segments fit the log. Repeat the command with `--exclude ID` for the wrong one. |
	TierMetadataLost = define("tier-metadata-lost", TieredStorage, Warning)

	// The backup of the cluster's state in the tier is overdue. A restore would have older configs and group offsets.
	//
	// By itself: The broker retries.
	//
	// What to do: Check the store and the group coordinators.
	TierBackupFailing = define("tier-backup-failing", TieredStorage, Warning)
)
