package problem

import "slices"

// A Code names a problem in every release. Programs decide by it, never by the text of a cause.
type Code string

// A definition is what all problems with one code have in common.
type definition struct {
	code     Code
	kind     Kind
	severity Severity
	meaning  string
	manual   string // a link target in docs/
}

// definitions is the source of docs/problems.md.
var definitions []definition

func define(code Code, kind Kind, severity Severity, manual, meaning string) Code {
	definitions = append(definitions, definition{code, kind, severity, meaning, manual})
	return code
}

// New returns a problem with the kind and the severity of the code.
func (c Code) New(cause, remedy string) Problem {
	d := definitions[slices.IndexFunc(definitions, func(d definition) bool { return d.code == c })]
	return Problem{Code: c, Kind: d.kind, Severity: d.severity, Cause: cause, Remedy: remedy}
}

// The problems that gregor cluster health finds from outside the nodes.
var (
	NodeOffline = define("node-offline", Membership, Warning, "recovery.md#under-replicated-partitions",
		"A broker that has replicas is down or fenced.")
	NodeUnresponsive = define("node-unresponsive", Membership, Warning, "failover.md",
		"A registered broker does not respond.")
	VoterLagging = define("voter-lagging", Membership, Warning, "recovery.md#replace-a-disk-and-rebuild-a-node",
		"A voter does not keep up with the active controller.")
	ElectionWaiting = define("election-waiting", Replication, Warning, "recovery.md#best-log-elections",
		"An election waits for a replica that may have more records.")
	PartitionsOffline = define("partitions-offline", Replication, Warning, "recovery.md#offline-partitions",
		"Partitions have no leader.")
	PartitionsUnavailable = define("partitions-unavailable", Replication, Warning, "recovery.md#unavailable-partitions",
		"The leader of partitions does not serve them.")
	UnderReplicated = define("under-replicated", Replication, Warning, "recovery.md#under-replicated-partitions",
		"Partitions have replicas that are not in sync.")
	ProbeFailed = define("probe-failed", Replication, Warning, "monitoring.md",
		"A test record could not be written and read.")
	Unauthorized = define("unauthorized", Security, Warning, "security.md#acls",
		"The user lacks the permissions for a check.")
	Unclassified = define("unclassified", Metadata, Warning, "upgrading.md",
		"A node of another release has reported a problem without a known code.")
)

// The problems of a node's startup and membership.
var (
	Joining = define("joining", Startup, Error, "recovery.md#startup-hangs",
		"The node is joining the cluster.")
	LoadingLogs = define("loading-logs", Startup, Error, "monitoring.md#health-checks",
		"The node is loading its logs.")
	ApplyPending = define("apply-pending", Startup, Error, "apply.md#apply-at-startup",
		"The file of `--apply` has not been applied.")
	NoController = define("no-controller", Membership, Error, "recovery.md#lost-quorum",
		"There is no active controller.")
	Fenced = define("fenced", Membership, Error, "failover.md",
		"The broker is fenced.")
	Unregistered = define("unregistered", Membership, Error, "cluster.md#remove-a-broker",
		"The broker is no longer registered.")
	DuplicateNode = define("duplicate-node", Membership, Error, "failover.md#restarts-and-copies-of-a-broker",
		"Another process has registered with this `node.id`.")
	KafkaVoters = define("kafka-voters", Membership, Error, "migration.md",
		"The controller waits because other voters run Apache Kafka.")
	NotVoting = define("not-voting", Membership, Error, "cluster.md#add-or-remove-a-controller",
		"The controller is not a voter yet. Only `/health/rejoined` reports this.")
	MetadataStale = define("metadata-stale", Membership, Warning, "recovery.md#lost-quorum",
		"The node has lost contact with the active controller.")
	ForeignVolume = define("foreign-volume", OtherCluster, Error, "recovery.md#volume-of-another-cluster",
		"Two nodes have volumes of different clusters. This is a notice on the node that serves.")
	EmptyController = define("empty-controller", OtherCluster, Error, "recovery.md#empty-controller",
		"A controller without metadata waits for the cluster that it has seen.")
	OutdatedController = define("outdated-controller", OtherCluster, Error, "recovery.md#outdated-or-copied-controller",
		"A controller waits for a leader that has newer metadata.")
	SplitCluster = define("split-cluster", OtherCluster, Warning, "recovery.md#the-voters-have-lost-metadata",
		"Two quorums are running with one cluster ID.")
)

// The problems of the metadata.
var (
	MetadataFrozen = define("metadata-frozen", Metadata, Error, "recovery.md#startup-is-rejected",
		"A committed metadata change cannot be applied.")
	StateUnreadable = define("state-unreadable", Metadata, Warning, "upgrading.md",
		"The node cannot decode the stored state of a mirror, a deleted topic, the registry or the history ID.")
	VotersLostMetadata = define("voters-lost-metadata", Metadata, Error, "recovery.md#the-voters-have-lost-metadata",
		"The node has stopped, because it has committed metadata that the quorum lacks.")
	MetadataWentBack = define("metadata-went-back", Metadata, Warning, "recovery.md#restored-metadata",
		"A broker's disks were used with newer metadata than the cluster has.")
	RetentionWentBack = define("retention-went-back", Metadata, Warning, "recovery.md#restored-metadata",
		"The metadata has gone back to settings that delete more records.")
)

// The problems of disks and replicas.
var (
	DiskOffline = define("disk-offline", Disk, Error, "recovery.md#offline-log-directory",
		"A log directory has failed.")
	DiskFull = define("disk-full", Disk, Error, "operations.md#full-and-stalled-disks",
		"A disk is full.")
	DiskStalled = define("disk-stalled", Disk, Error, "operations.md#full-and-stalled-disks",
		"A write or a sync does not return.")
	DiskSlow = define("disk-slow", Disk, Notice, "operations.md#slow-disks",
		"A background operation takes long, but no client waits for it.")
	ReplicasOffline = define("replicas-offline", OfflineReplicas, Error, "recovery.md#offline-replicas-on-a-running-broker",
		"The log of a replica is missing or has failed.")
	DiskLost = define("disk-lost", OfflineReplicas, Error, "recovery.md#only-replica-on-a-lost-disk",
		"The disk with the only replica of a partition is missing or has failed.")
	CatchingUp = define("catching-up", Replication, Error, "monitoring.md#health-checks",
		"Replicas of the node are not in sync. Only `/health/in-sync` and `/health/rejoined` report this.")
	WritesFailing = define("writes-failing", Replication, Warning, "recovery.md#under-replicated-partitions",
		"Writes with `acks=all` fail, because the ISR is too small, or an in-sync follower is more than 7 s behind or has not fetched within 2 s of an election.")
	RecordsCorrupt = define("records-corrupt", CorruptData, Warning, "recovery.md#corrupt-data",
		"Consumers cannot read corrupt or lost offsets.")
	OldestMissing = define("oldest-missing", CorruptData, Notice, "recovery.md#missing-records",
		"The oldest segments of a log are missing, and consumers start after them.")
	UnsyncedLost = define("unsynced-lost", CorruptData, Notice, "recovery.md#power-loss",
		"A power loss has left a gap, which consumers skip.")
	RecordsSetAside = define("records-set-aside", SetAside, Warning, "set-aside.md",
		"Records are set aside that may be committed and that the cluster lacks.")
	RecordsKept = define("records-kept", SetAside, Notice, "set-aside.md#automatic-removal",
		"Records are set aside, but the topic allows unclean elections, or compaction explains the difference.")
)

// The problems of tiered storage.
var (
	TierStoreFailing = define("tier-store-failing", TieredStorage, Warning, "tiered-storage.md#when-the-store-fails",
		"Requests to the object store fail.")
	TierRequestsStalled = define("tier-requests-stalled", TieredStorage, Warning, "tiered-storage.md#when-the-store-fails",
		"Requests to the object store make no progress.")
	TierPartitionsFailing = define("tier-partitions-failing", TieredStorage, Warning, "tiered-storage.md#when-the-store-fails",
		"The uploads or deletions of some partitions fail.")
	TierUploadsLagging = define("tier-uploads-lagging", TieredStorage, Warning, "tiered-storage.md#when-the-store-fails",
		"Partitions are written faster than they are uploaded.")
	TierReadsFailing = define("tier-reads-failing", TieredStorage, Warning, "tiered-storage.md#when-the-store-fails",
		"Consumers cannot read remote records.")
	TierObjectsCorrupt = define("tier-objects-corrupt", TieredStorage, Warning, "tier-recovery.md#check-a-bucket",
		"Remote objects are corrupt or missing.")
	TierUploadsUnreadable = define("tier-uploads-unreadable", TieredStorage, Warning, "tier-recovery.md",
		"A broker cannot read uploads, so it keeps its local copies.")
	TierFrozen = define("tier-frozen", TieredStorage, Warning, "tier-recovery.md#frozen-tier",
		"The broker does not change the tier, because it cannot show that its cluster owns it.")
	TierGap = define("tier-gap", TieredStorage, Warning, "tier-recovery.md#gaps-in-the-remote-log",
		"Offsets are in neither tier.")
	TierDelaysLeader = define("tier-delays-leader", TieredStorage, Warning, "tier-recovery.md#leader-without-the-uploaded-records",
		"A leader waits until it has found the end of the tier.")
	TierUnknownTopic = define("tier-unknown-topic", TieredStorage, Warning, "tier-recovery.md#objects-of-an-unknown-topic",
		"The tier has segments of a topic that the metadata has lost.")
	TierConfigLost = define("tier-config-lost", TieredStorage, Warning, "tier-recovery.md#lost-tiering-config",
		"A topic has remote segments, but is not tiered.")
	TierMetadataFailing = define("tier-metadata-failing", TieredStorage, Warning, "internal-topics.md",
		"`__remote_log_metadata` cannot be created or read.")
	TierMetadataLost = define("tier-metadata-lost", TieredStorage, Warning, "tier-recovery.md#rebuild-lost-metadata",
		"`__remote_log_metadata` has lost records.")
	TierBackupFailing = define("tier-backup-failing", TieredStorage, Warning, "tier-recovery.md#what-the-backup-contains",
		"The backup of the cluster's state in the tier is overdue.")
)

// The problems of listeners.
var (
	CertificateInvalid = define("certificate-invalid", Security, Warning, "security.md#rotate-certificates-without-a-restart",
		"A certificate or its CA is not valid now.")
	ReloadFailed = define("reload-failed", Security, Warning, "security.md#rotate-certificates-without-a-restart",
		"A listener keeps its previous certificates or SASL settings, because it cannot load the new ones.")
)

// The problems of the schema registry.
var (
	SchemasLost = define("schemas-lost", SchemaRegistry, Warning, "schema-registry.md#lost-schemas",
		"`_schemas` may have lost records, so the registry assigns no IDs.")
	RegistryFailing = define("registry-failing", SchemaRegistry, Warning, "schema-registry.md#clusters",
		"The registry cannot read or write `_schemas`.")
	RegistryTopicUnsuitable = define("registry-topic-unsuitable", SchemaRegistry, Warning, "schema-registry.md#take-over-from-another-registry",
		"`_schemas` has several partitions, or deletes old records.")
	RecordsUnvalidated = define("records-unvalidated", SchemaRegistry, Warning, "schema-registry.md#validation-on-produce",
		"A broker that cannot validate records has a replica of a topic that requires it.")
	RegistryReadOnly = define("registry-read-only", SchemaRegistry, Notice, "schema-registry.md#take-over-from-another-registry",
		"A mirror or another registry writes `_schemas`.")
	RegistryRecordsIgnored = define("registry-records-ignored", SchemaRegistry, Notice, "schema-registry.md#skipped-records",
		"`_schemas` has records that are malformed, or that give a known ID another schema.")
	RegistryDefaultLevel = define("registry-default-level", SchemaRegistry, Notice, "schema-registry.md#compatibility-levels",
		"The default compatibility level may differ from that of the previous registry, or differs between brokers.")
)

// The problems of mirrors.
var (
	MirrorFailed = define("mirror-failed", Mirror, Warning, "mirroring.md#failed-partitions",
		"Partitions no longer follow the source.")
	MirrorStalled = define("mirror-stalled", Mirror, Warning, "mirroring.md#monitoring",
		"Partitions are not being copied.")
	MirrorTombstonesLate = define("mirror-tombstones-late", Mirror, Warning, "mirroring.md#compacted-topics",
		"Compacted partitions may have missed tombstones, and are being repaired.")
	MirrorBehind = define("mirror-behind", Mirror, Warning, "mirroring.md#monitoring",
		"Partitions are more than 5 minutes behind the source.")
	MirrorTopicRecreated = define("mirror-topic-recreated", Mirror, Warning, "mirroring.md#retention",
		"The source has recreated a topic, and the copy of the earlier one waits for the delay.")
	MirrorMissedRecords = define("mirror-missed-records", Mirror, Warning, "mirroring.md#retention",
		"The source has deleted records before they were copied. It is a notice if an application has purged them.")
	MirrorSourceWritten = define("mirror-source-written", Mirror, Warning, "mirroring.md#states",
		"The source has received records after a promotion.")
	MirrorPromoting = define("mirror-promoting", Mirror, Warning, "mirroring.md#states",
		"A promotion is not complete.")
	MirrorTopicsFailing = define("mirror-topics-failing", Mirror, Warning, "mirroring.md#what-is-copied",
		"Topics of the source cannot be listed or followed.")
	MirrorGroupsFailing = define("mirror-groups-failing", Mirror, Warning, "mirroring.md#group-offsets",
		"Group offsets cannot be copied.")
	MirrorAccessFailing = define("mirror-access-failing", Mirror, Warning, "mirroring.md#acls-and-quotas",
		"ACLs or quotas cannot be copied. The first failure is a notice.")
	MirrorAccessSkipped = define("mirror-access-skipped", Mirror, Notice, "mirroring.md#acls-and-quotas",
		"Some ACLs or quotas are not copied.")
	MirrorPaused = define("mirror-paused", Mirror, Warning, "mirroring.md#states",
		"The mirror is paused. The first 5 minutes are a notice.")
	MirrorDrill = define("mirror-drill", Mirror, Warning, "disaster-recovery.md#run-a-drill",
		"A drill is running. The first 5 minutes are a notice.")
	MirrorAccessDiffers = define("mirror-access-differs", Mirror, Warning, "mirroring.md#acls-and-quotas",
		"Applications of the source could not authenticate here, or this cluster would not enforce its ACLs.")
	MirrorSchemasMissing = define("mirror-schemas-missing", Mirror, Notice, "mirroring.md#schema-registry",
		"The source's schemas are not copied, served or enforced here.")
	RestoreIncomplete = define("restore-incomplete", Mirror, Warning, "backup.md#restore",
		"Topics are read-only while they are restored from a backup.")
)

// The problems of gregor serve --read-only.
var (
	ReadOnly = define("read-only", Metadata, Notice, "read-only.md#what-clients-see",
		"The broker is read-only.")
	ReadOnlyRenamed = define("read-only-renamed", Metadata, Notice, "read-only.md#renamed-topics",
		"Replicas are served under the name that an undelete has given their topic.")
	ReadOnlyMetadata = define("read-only-metadata", Metadata, Warning, "read-only.md#without-a-metadata-log",
		"The metadata does not describe all directories.")
	ReadOnlyUnidentified = define("read-only-unidentified", OtherCluster, Warning, "read-only.md#several-directories",
		"Directories have no cluster ID.")
	ReadOnlyUnprotected = define("read-only-unprotected", Security, Warning, "read-only.md#users-and-acls",
		"The cluster's users and ACLs may not apply.")
	ReadOnlyUnserved = define("read-only-unserved", SetAside, Warning, "read-only.md#deleted-and-stray-partitions",
		"Directories are not served.")
	ReadOnlyMissing = define("read-only-missing", OfflineReplicas, Warning, "read-only.md#several-directories",
		"No directory has a usable replica of some partitions.")
	ReadOnlyCorrupt = define("read-only-corrupt", CorruptData, Warning, "read-only.md#several-directories",
		"Served replicas are corrupt, or were not verified.")
	ReadOnlyLogEnd = define("read-only-log-end", Replication, Warning, "read-only.md#what-clients-see",
		"A served log may end before or after its last committed record.")
	ReadOnlyLocal = define("read-only-local", TieredStorage, Warning, "read-only.md#tiered-topics",
		"Remote records are not served.")
)
