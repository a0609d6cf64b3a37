package problem

// The problems that gregor cluster health finds from outside the nodes.
var (
	// A broker that has replicas is down or fenced.
	//
	// By itself: Other in-sync replicas take over, and the broker catches up when it returns.
	//
	// What to do: Start the broker. If it will not return, [remove it](cluster.md#remove-a-broker).
	NodeOffline = define("node-offline", Membership, Warning)

	// A registered broker does not respond.
	//
	// By itself: The controller [fences](failover.md) a broker that the cluster cannot reach either.
	//
	// What to do: Check its process, its disks, and whether your machine can reach its advertised address.
	NodeUnresponsive = define("node-unresponsive", Membership, Warning)

	// A voter does not keep up with the active controller. The quorum tolerates one failure less.
	//
	// By itself: The voter catches up when it is reachable.
	//
	// What to do: Start it, or check its network and metadata disk. Do not restart another voter meanwhile. If it will
	// not return, [remove it](cluster.md#add-or-remove-a-controller).
	VoterLagging = define("voter-lagging", Membership, Warning)

	// An election waits for a replica that may have more records.
	//
	// By itself: The election takes place as the table below says.
	//
	// What to do: Start the brokers that the message names, or [give them up](recovery.md#offline-partitions). The
	// first matching row says when a [best-log election](data-safety.md#best-log-elections) takes place, counted from
	// the arrival of the last replica:
	//
	// | situation | election |
	// |---|---|
	// | All replicas on registered brokers have reported. | at once |
	// | An unclean election is requested or enabled. | within 5 seconds |
	// | In durable mode, two logs are intact, and one of them had all committed records. | after 5 seconds |
	// | The last leader is back with its disk, and no eligible replica is absent. | after 30 seconds, or 5 minutes if committed records are known to be missing |
	// | In durable mode, one intact log had all committed records, and only one replica is absent. | after 5 minutes |
	// | Any other | when the absent brokers return or are unregistered |
	//
	// Except in unclean elections, a broker that is loading its logs extends the wait to 5 minutes.
	ElectionWaiting = define("election-waiting", Replication, Warning)

	// Partitions have no leader. Clients can neither read nor write them.
	//
	// By itself: A leader is elected when a replica with all committed records returns.
	//
	// What to do: Start the brokers that `gregor cluster health` names. Read
	// [Offline partitions](recovery.md#offline-partitions) before you force an election, which can lose records.
	PartitionsOffline = define("partitions-offline", Replication, Warning)

	// The leader of partitions does not serve them. The usual cause is a stalled disk on the last in-sync replica.
	//
	// By itself: The controller elects an eligible replica as soon as one runs.
	//
	// What to do: Start the other replicas, and fix the disk. See
	// [Unavailable partitions](recovery.md#unavailable-partitions).
	PartitionsUnavailable = define("partitions-unavailable", Replication, Warning)

	// Partitions have fewer in-sync replicas than their replication factor. A replica that a reassignment is still adding does
	// not count as missing.
	//
	// By itself: The replicas rejoin when the cause is gone.
	//
	// What to do: Remove the cause that `gregor cluster health` lists first, and do not restart another node meanwhile.
	// If a follower logs `cannot replicate the partition from its leader`, check the network and the authentication
	// between the brokers. If it catches up slowly, raise the
	// [replication throttle](cluster.md#reassignments-and-throttles).
	UnderReplicated = define("under-replicated", Replication, Warning)

	// A test record could not be written and read.
	//
	// By itself: A later [probe](monitoring.md#probe-the-brokers) deletes any topic that this one has left.
	//
	// What to do: Follow the remedy for the step in the message. A failure to connect usually means wrong
	// `advertised.listeners` or a firewall. On a slow cluster, raise `--probe-timeout`. A retired broker fails the
	// probe until you unregister it.
	ProbeFailed = define("probe-failed", Replication, Warning)

	// The user lacks the permissions for a check, or the brokers no longer accept its password.
	//
	// By itself: It does not end.
	//
	// What to do: Grant [the permissions](monitoring.md#probe-the-brokers) that the message names, or use the new password.
	Unauthorized = define("unauthorized", Security, Warning)

	// A node has reported a problem without its code, because its list of problems was too long.
	//
	// By itself: That depends on the cause.
	//
	// What to do: Follow the remedy in the message, or check the node's log.
	Unclassified = define("unclassified", Metadata, Warning)
)

// The problems of a node's startup and membership.
var (
	// The node is joining the cluster.
	//
	// By itself: It ends when the node reaches the active controller.
	//
	// What to do: The node's log and `/health` say what it waits for. Usually you must start the other controllers. If
	// they are running, check `controller.quorum.bootstrap.servers`, the network, and whether the
	// [quorum is lost](recovery.md#lost-quorum). If another voter rejects the connection, look for a duplicate
	// `node.id` or another cluster's disk.
	Joining = define("joining", Startup, Error)

	// The node is loading its logs. This takes longer after a crash.
	//
	// By itself: It ends after about `gregor_loading_seconds_left`.
	//
	// What to do: Wait. A restart would begin the recovery again.
	LoadingLogs = define("loading-logs", Startup, Error)

	// The file of `--apply` has not been applied.
	//
	// By itself: The node reads the file again until the cluster accepts it.
	//
	// What to do: Find the cause in the node's log, and correct [the file](configuration.md#apply-at-startup). If the
	// inter-broker listener needs TLS or authentication, name a client properties file in `GREGOR_COMMAND_CONFIG`.
	ApplyPending = define("apply-pending", Startup, Error)

	// There is no active controller. No leader can be elected and no topic created. Alerts on partitions and groups
	// end, because their state is unknown.
	//
	// By itself: A controller is elected once a majority of the voters can reach each other.
	//
	// What to do: Start the voters that are down, or repair the network. If a majority is gone for good, follow
	// [Lost quorum](recovery.md#lost-quorum).
	NoController = define("no-controller", Membership, Error)

	// The broker is fenced. Clients are not sent to it.
	//
	// By itself: The controller unfences it when its heartbeats arrive again.
	//
	// What to do: Check its connections to the controller listeners.
	Fenced = define("fenced", Membership, Error)

	// The broker is no longer registered.
	//
	// By itself: It does not end.
	//
	// What to do: Stop the broker if it is retired. Otherwise restart it, so that it registers again.
	Unregistered = define("unregistered", Membership, Error)

	// Another process has registered with this `node.id`. This broker leads no partition, and keeps its logs.
	//
	// By itself: It registers again when the other process has stopped.
	//
	// What to do: Stop the process that has the older data.
	DuplicateNode = define("duplicate-node", Membership, Error)

	// The controller waits because other voters run Apache Kafka. The two cannot vote in one quorum.
	//
	// By itself: It ends when Kafka's voters have stopped.
	//
	// What to do: Stop all of them to [migrate](migration.md), or run Kafka on this node again.
	KafkaVoters = define("kafka-voters", Membership, Error)

	// The controller is not a voter yet. Only `/health/rejoined` reports this.
	//
	// By itself: It becomes a voter when it has caught up.
	//
	// What to do: Wait. If this lasts, see [Add or remove a controller](cluster.md#add-or-remove-a-controller).
	NotVoting = define("not-voting", Membership, Error)

	// The node has lost contact with the active controller. It omits [some metrics](monitoring.md#unknown-values), so
	// no alert covers its partitions and groups.
	//
	// By itself: The node catches up when it reaches the controller.
	//
	// What to do: Run `gregor health` against it, and check its connections to the controller listeners.
	MetadataStale = define("metadata-stale", Membership, Warning)

	// Another controller runs a release that is older than the previous one. This is a notice on the node that serves.
	//
	// By itself: The nodes reject that controller, so it does not vote and gets no metadata from them.
	//
	// What to do: Stop that node, and start it with this release. See [Upgrading](upgrading.md).
	ReleaseTooOld = define("release-too-old", Membership, Error)

	// Two nodes have volumes of different clusters. This is a notice on the node that serves.
	//
	// By itself: The waiting node leaves its data unchanged, and continues when its own cluster runs.
	//
	// What to do: List the topics to see which cluster is running, and give the other nodes their own volumes or empty
	// ones. See [Volume of another cluster](recovery.md#volume-of-another-cluster).
	ForeignVolume = define("foreign-volume", OtherCluster, Error)

	// A controller without metadata waits for the cluster that it has seen.
	//
	// By itself: It joins when that cluster has an active controller.
	//
	// What to do: Start the voters that have the metadata. If they are not a majority, the
	// [quorum is lost](recovery.md#lost-quorum). To abandon the old cluster, stop all controllers, and start only the
	// empty ones, once with `--accept-metadata-loss`.
	EmptyController = define("empty-controller", OtherCluster, Error)

	// A controller waits for a leader that has newer metadata. Its disk went back, or is a copy.
	//
	// By itself: It catches up when a voter with that metadata is elected.
	//
	// What to do: Start the other voters, and stop any copy. See
	// [Outdated or copied controller](recovery.md#outdated-or-copied-controller).
	OutdatedController = define("outdated-controller", OtherCluster, Error)

	// Two quorums are running with one cluster ID.
	//
	// By itself: It does not end.
	//
	// What to do: Clients may have written to both sides, so first copy the records that you need. If the sides formed
	// separately, replace the volumes of one. If they come from a takeover or a recovery, choose one with
	// `gregor cluster recover --execute --from NODE`. That chooses only the metadata: each partition elects its best
	// log, which may be on the other side.
	SplitCluster = define("split-cluster", OtherCluster, Warning)
)

// The problems of the metadata.
var (
	// A committed metadata change cannot be applied.
	//
	// By itself: It does not end.
	//
	// What to do: Upgrade the node if others run a newer release, and restart it. If its
	// [startup is rejected](recovery.md#startup-is-rejected), the error names the record.
	MetadataFrozen = define("metadata-frozen", Metadata, Error)

	// The node cannot decode the stored state of a mirror, a deleted topic, the registry or the history ID. It purges
	// no deleted topic and changes no schema.
	//
	// By itself: It does not end.
	//
	// What to do: [Upgrade](upgrading.md) the node to the release that has written the state.
	StateUnreadable = define("state-unreadable", Metadata, Warning)

	// The node has stopped, because it has committed metadata that the quorum lacks.
	//
	// By itself: The cluster recovers if all nodes respond and there is only one history to choose.
	//
	// What to do: Leave the node running, and see
	// [The voters have lost metadata](recovery.md#the-voters-have-lost-metadata). `--accept-metadata-loss` lets it join
	// only after a recovery. Under Kafka's controllers, keep its disk and start it with an empty one.
	VotersLostMetadata = define("voters-lost-metadata", Metadata, Error)

	// A broker's disks were used with newer metadata than the cluster has. A hold stops retention and compaction, so
	// watch the free space.
	//
	// By itself: A single node usually recovers during its startup, and leaves a notice.
	//
	// What to do: See [Restored metadata](recovery.md#restored-metadata). If the message names a stopped broker, start
	// it, because it knows the lost settings. If that broker is lost, check the topics' settings and run
	// `gregor cluster unregister ID --force`.
	//
	// Kafka's controllers cannot be recovered. Under them, stop the broker and delete `gregor-applied-metadata` from
	// each log directory. Move the directory of a replica that `is newer than the cluster metadata` elsewhere, which
	// gives up its records.
	MetadataWentBack = define("metadata-went-back", Metadata, Warning)

	// The metadata has gone back to settings that delete more records. A hold stops the retention and compaction of
	// those topics.
	//
	// By itself: It does not end.
	//
	// What to do: Run the `gregor configs set` commands in the message, which never delete more records, or
	// [accept the hold](data-safety.md#holds) to apply the current settings. Until then, `gregor topics delete-records`
	// times out on a replicated topic.
	RetentionWentBack = define("retention-went-back", Metadata, Warning)
)

// The problems of listeners.
var (
	// A certificate or its CA is not valid now. Clients and other nodes reject it.
	//
	// By itself: It does not end.
	//
	// What to do: Check the node's clock, and
	// [rotate the certificate](security.md#rotate-certificates-without-a-restart), which needs no restart.
	CertificateInvalid = define("certificate-invalid", Security, Warning)

	// A listener keeps its previous certificates or SASL settings, because it cannot load the new ones.
	//
	// By itself: It ends with the next successful reload.
	//
	// What to do: Correct the files or settings before the node restarts, because it would then fail to start or to
	// connect. A new certificate must have the same subject and all of the old host names.
	ReloadFailed = define("reload-failed", Security, Warning)

	// The signing keys of OAUTHBEARER cannot be refreshed. The node keeps the last ones that it has read, so it rejects
	// tokens that are signed with a new key, and accepts those of a key that has been revoked since.
	//
	// By itself: It ends when the identity provider responds again.
	//
	// What to do: Check the provider, the network and `sasl.oauthbearer.jwks.endpoint.url`.
	SigningKeysStale = define("signing-keys-stale", Security, Warning)

	// This node reaches another one, but cannot log in: its password or token is rejected, it cannot obtain one, or one
	// of the nodes does not accept the other's certificate. It then cannot join the cluster, or cannot replicate.
	//
	// By itself: It ends with the next successful login.
	//
	// What to do: Compare the [settings between nodes](security.md#security-between-nodes) on both sides.
	NodeLoginFailed = define("node-login-failed", Security, Warning)
)
