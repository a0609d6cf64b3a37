// Package archive reads and writes format 1 of gregor backup. It never contacts a cluster. A reader rejects a document
// of a later format, and ignores JSON members and objects that it does not know.
//
// To read, call [Open], [Repository.Choose] and [Repository.Batches]. To write, call [Repository.Begin].
//
// # Layout
//
//	backups/ID.pending                          the manifest so far of a backup that is running or was interrupted
//	data/TOPIC.topic/PARTITION/OFFSET-ID-N.log  record batches; the Nth object that backup ID has written
//	backups/ID.summary                          the totals that gregor backup list shows; never encrypted
//	backups/ID.manifest                         the topics, objects, configs, groups, ACLs and quotas of one backup
//	backups/ID.deleting                         empty; a prune has begun to delete the backup
//	locks/ID                                    empty; a prune is running
//
// In a store that does not permit replacing an object, the later versions of a pending object or a lock have the suffixes
// .1, .2 and so on, and the highest number counts. A lock that cannot be deleted ends with the empty locks/ID.released.
//
// An ID is the start time in UTC, such as 20260131T120000Z, followed by a hyphen and eight random hexadecimal digits. A
// backup writes its pending object, its data, its summary and its manifest, in that order, and then deletes the pending
// object.
//
// # Rules
//
//   - A backup exists if and only if its manifest does. A summary without a manifest, and without a pending or deleting
//     object that explains it, shows that the manifest was lost.
//   - A data object is never replaced. Its size and checksum are in each manifest that uses it.
//   - No byte of an object is returned before the whole object has been verified.
//   - Nothing in a manifest is trusted: Load rejects names and keys that could leave a directory.
//
// # Data objects
//
// A data object is a Kafka segment file: the batches of one partition as the broker has sent them, including aborted
// transactions and markers. It has at most 8 MiB, unless it is a single larger batch. Later backups share it. There are
// no index files, because a restore builds them. `gregor dump` and kafka-dump-log read an unencrypted object if you
// copy it to the name OFFSET.log.
//
// # Documents
//
// A manifest, summary or pending object is one line, followed by a body of JSON:
//
//	gregor-backup 1 CHECKSUM
//	{"id":"20260131T120000Z-3fa85f64","clusterId":...}
//
// 1 is the format. CHECKSUM is the SHA-256, in hexadecimal, of the format, a line feed and the body as stored.
//
// A manifest has these members:
//
//   - `id`, `clusterId`, `brokers`: the backup, the cluster, and its running brokers.
//   - `controllers`: the IDs of the voters that are not brokers; missing if there are none or they are unknown.
//   - `historyId`: the history ID (docs/decisions/0040) of a gregor cluster, or of the one whose directories a
//     read-only broker serves; missing if it is unknown.
//   - `historySince`: the rank of the first backup with that history ID; missing in that backup.
//   - `scope`: the `topics`, `exclude` and `skip` that the backup was asked for; missing in earlier releases.
//   - `omitted`: the cluster's topics outside that scope. `hidden` is set if ACLs may have hidden further ones.
//   - `internalPartitions`: the partition counts of __consumer_offsets and __share_group_state, if the backup could see
//     them.
//   - `time`: when the end offsets were read.
//   - `follows`: the `id` of the newest backup and the highest `rank` when this one began; repeated in the summary.
//     Backups are ordered by their rank, which is `time`, or a nanosecond after `follows.rank` if that is later.
//   - `topics[]`: `name`, `id`, the effective `configs` (null if unknown), the keys that are `overrides`, and
//     `partitions`; sorted by name.
//   - `topics[].partitions[]`: `replicas`, the highest `leaderEpoch`, the offsets from `start` to before `end`,
//     `objects`, the time `renewed` at which those had no erased record, and `firstLost` if that offset was corrupt in
//     the cluster.
//   - `groups[]`: `id`, `share`, and `offsets` with `topic`, `partition`, `offset` and `metadata` in base64.
//   - `acls[]`: `resourceType`, `resourceName`, `patternType`, `principal`, `host`, `operation` and `permission`, with
//     the protocol's numbers.
//   - `authorizer`: whether ACLs are `enforced`, and `allowEveryone` and `superUsers` as far as the cluster shows them;
//     missing if the cluster may have ACLs that the backup lacks, and in earlier releases.
//   - `quotas[]`: `entity`, with a name or null for each type, and `limits`.
//   - `gaps[]`: `what` could not be read, the `reason`, the `topic` if it concerns one, and `heldBy` if that earlier
//     backup has what the cluster has lost.
//   - `holds[]`: the `id` of each backup that a prune keeps, and the backup that has reported its loss as `reportedBy`;
//     inherited from earlier backups, and repeated in the summary.
//   - `groupLogs[]`: for each `partition` of __consumer_offsets, the last stable offset as `end` and the `leaderEpoch`,
//     so that the next backup can detect a truncation.
//   - `groupLosses[]`: the corrupt ranges and set-aside directories of the coordinators that this backup or an earlier
//     one has reported.
//   - `notes[]`: further facts that a restore shows.
//
// An element of `objects[]` has these members:
//
//   - `key`, `size`, `crc32c`: the object as stored.
//   - `keyId`: the key pair that encrypts it, if any.
//   - `first`, `last`: its offsets; batches outside `start` and `end` are not part of the backup.
//   - `minTimestamp`, `maxTimestamp`: the lowest and highest of its batches' maximum timestamps, or -1.
//   - `producerIdMax`, `transactional`: its highest producer ID, and whether it has a transactional batch.
//   - `tombstone`: in a compacted topic, the last `offset` and the `digest` of its first batch with a tombstone; if the
//     cluster has changed that batch, the next backup copies the partition again.
//   - `lastBatch`, `lastEpoch`: the first 16 bytes of the SHA-256 of its last batch, and that batch's leader epoch,
//     which the next backup compares with the cluster's.
//
// # Which backup replaces which
//
// A backup covers an earlier one if it has the same history ID, was asked for each topic and part that the earlier one
// has unless the topic is known to be deleted, and has not given up a partition of which the earlier one has more. A
// prune applies its rules to each backup among those that cover it. The latest backup is the one that none covers.
//
// The summary's `series` has the `historyId`, its `since`, and the `scope` as "all" or as a digest, so that a
// repository with one series needs no manifest for this. The scope of an earlier release's backup is inferred from the
// topics of its predecessor that it lacks without a report.
//
// # Encryption
//
// With a key, each data object and the body of each manifest and pending object is encrypted like the state objects of
// tiered storage (docs/tiered-storage.md):
//
//	gregor-encrypted 1
//	{"dataKey":"KEYID:WRAPPED","aad":"..."}
//	NONCE CIPHERTEXT TAG
//
// Each object has its own AES-256-GCM key, with a nonce of 12 bytes. WRAPPED is that key after RSA-OAEP with SHA3-512,
// in base64. KEYID is the first 8 bytes of the SHA-256 of the public key in X.509 format, in hexadecimal. Topic names,
// offsets and sizes stay visible in the listing of the objects.
//
// # Concurrent backups and prunes
//
// Backups do not exclude each other, because each one writes only new keys. The store needs no conditional writes, but
// a listing must show every object whose write has completed. Of a backup and a prune, at least one sees the other:
//
//  1. Before it finishes, a backup stores its whole manifest as its pending object. It then waits until no lock is
//     younger than two minutes, checks in a listing that all of its objects exist, and writes its manifest.
//  2. A prune writes its lock, reads the pending objects, and then reads the manifests. It keeps every object that one
//     of them uses. It renews its lock while it works, and starts again if that takes too long. It deletes nothing if
//     it can read a manifest that the listing omits; it tries those of the predecessors, and of the writers of unused
//     objects.
//  3. A prune deletes a pending object only if it is more than an hour old and a later backup has finished.
//
// Ages are measured by the store's clock.
package archive
