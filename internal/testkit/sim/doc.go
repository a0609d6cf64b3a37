// Package sim is a cluster simulator. It injects faults that a seed selects, and checks Kafka's guarantees. The network
// and the disks are in memory, and time is the virtual time of testing/synctest. Only tests run it:
//
//	make sim PROFILE=ordinary COUNT=10000
//	go test ./internal/testkit/sim -run TestSeeds -profile ordinary -first 4711 -seeds 1 -count 20 -history
//
// `make sim` runs seeds 1 to 10,000 of a profile, and SEED and COUNT choose others. It uses all cores, prints its
// progress every 30 seconds, and continues after a failure, a panic or a deadlock. It keeps the history of each failed
// seed as seed-N.log in the directory OUT, by default nightly-sim. After Ctrl-C it finishes the seeds that have begun
// and prints the totals, so a later run can continue with the next SEED.
//
// A seed determines the faults but not the goroutine schedule; see docs/internals/testing.md#reproduce-a-failure.
// docs/decisions/0023 has the reasons, and internal/testkit/sim/test-exceptions.md lists what the simulator avoids or
// excuses, and where its faults differ from real ones.
//
// # Profiles
//
//	profile                 what its seeds do
//	-------                 -----------------
//	ordinary                the default: all kinds of clients, through network, disk and process faults
//	features                the same, with more backups, mirrors, undeletes, schemas and ACLs
//	tiered                  the same, always with tiered storage
//	focused                 only the clients and faults that concern tiered storage (focused.go)
//	powercut                only the power loss with which an ordinary seed ends
//	races                   crashes, stale requests and backups at moments that random faults rarely hit (races.go)
//	status                  faults that last, and what the commands and metrics report (status.go)
//	operator                an operator who makes mistakes; package operator has this and the next four
//	operator-tiered         mistakes with the tier
//	registry                an operator and the schema registry
//	mirror                  two clusters and a mirror
//	undelete                topics that are deleted, recreated and undeleted while nodes are away
//	timers, timers-cluster  one seed with default timers on slow disks, for DURATION; see package longrun
//
// The profile `races` has its own phases, which time each crash or late request by the state of the cluster.
//
// # An ordinary seed
//
// An ordinary seed draws its settings (plan.go), and builds a cluster or grows one from a single node (growth.go).
// Clients then produce and consume (clients.go), share partitions in a group (groups.go), write in transactions
// (transactions.go) and maintain a compacted topic (table.go). Others work in a share group (shares.go,
// sharechecker.go) and in a streams group (streams.go). They keep running through these phases:
//
//  1. One node fails, and the time without service must stay within a limit (failover.go, probes.go).
//  2. A harmless fault must cause no failover (failover.go). Then a deposed leader of a share partition must confirm no
//     acknowledgement (sharefencing.go). Neither may a leader that is replaced during a pause of 3 to 8 s (pause.go).
//  3. For most seeds, one node's disk is degraded until all clients are served without it (degraded.go).
//  4. For some seeds, a node is down until self-repair has replaced its replicas (repair.go).
//  5. For some seeds, a node is down while topics are recreated and the metadata log is trimmed (absence.go).
//  6. For one minute, overlapping faults are injected at random (faults.go, network.go). For some seeds, the failure
//     detectors also raise false alarms (alarms.go).
//  7. All faults end, and the cluster must recover within a time limit.
//  8. The share group must finish its backlog, and each record must have been accepted or dead-lettered
//     (shareaudit.go).
//  9. No data may remain set aside (setaside.go).
//  10. Unless the seed syncs each record, one node or all nodes lose their power and acknowledged records with it.
//     Clients must resume, and the cluster must become healthy without an operator (powercut.go).
//
// Every 25 ms of virtual time, when all goroutines are blocked, the checker tests the invariants on all brokers
// (checker.go). A broker may forward a client's change again only after NOT_CONTROLLER, which is checked at each
// Envelope request. The profile `races` also interrupts changes whose second execution would return an error (once.go).
//
// A transaction may fail only by its timeout, and its producer must then be able to abort or to bump its epoch.
//
// # Time without service
//
// The limit applies in virtual time, and excludes a real client's timeouts and backoff:
//
//	settings                           seeds  shutdown  kill           freeze, isolation or power loss
//	--------                           -----  --------  ----           -------------------------------
//	default                            60%    0.2 s     0.5 s          4 s
//	broker.session.timeout.ms is set   20%    0.2 s     0.5 s          session limit
//	gregor.fast.failover.enable=false  20%    0.2 s     session limit  session limit
//	  on all or some nodes
//
// The limit of 0.5 s is 1 s for the active controller. The session limit is the session timeout plus 1.5 s, and 7 s
// more for the active controller.
//
// # The final power loss
//
// No checkpointed offset may be assigned again, no aborted record may become visible, and no replica may copy its whole
// log. Seeds with even numbers have background syncs, and must keep every record that is older than 1.1 s. The others
// have none, so that the losses are large.
//
// # Share groups and streams groups
//
// In every seed, four share consumers read a topic with committed transactions, aborted transactions and plain batches.
// They accept, release, reject and renew records at random, stall until their locks expire, close their sessions and
// crash. The group has a dead letter topic, a lock duration of 2 s and a delivery limit of 3. Three quarters of the
// seeds use read_committed. Two members keep joining and leaving a streams group. The invariants are:
//
//   - Every record is accepted or dead-lettered. Checked at the end, once the group's stored start offsets have passed
//     all records. An acceptance whose response was lost counts, but one that got INVALID_RECORD_STATE does not.
//   - No record has two holders of a live lock in one leader epoch. Checked at each delivery. The first holder's
//     session must serve a later request, because a broken connection releases its records.
//   - A record whose acceptance or rejection was confirmed is not delivered again in the same or a later leader epoch.
//     Checked at each delivery and confirmation.
//   - After a newer leader epoch has delivered, no acknowledgement that is sent to an older one is confirmed. Checked
//     at each confirmation under a live lock, except for renewals. If the roles allow it, one phase deposes a leader
//     that still reaches the share coordinator, while a consumer renews its locks there.
//   - With read_committed, no aborted record is delivered or dead-lettered. Checked at the end, against the log. The
//     values must match too.
//   - A record that its holder has accepted is not dead-lettered. Checked at the end.
//   - No delivery count exceeds the limit, and no session ends while its connection is open. Checked at each response.
//   - No streams task has two active owners. Checked at each assignment. The first owner must reach a later member
//     epoch, because it may have been fenced without knowing it.
//
// # Tiered storage
//
// Every fifth seed, and each of the profile `tiered`, uses tiered storage (tier.go) on an object store with faults of
// its own (bucket.go). Such seeds add a consumer of old offsets (tierreads.go), a topic that expires and is recreated
// (expiring.go), a phase in which only the store fails, and more invariants (tierchecker.go). At the end, every replica
// is read across both tiers, and all tiered records are deleted, which must empty the store (tieraudit.go).
//
// Segments have 2 to 8 kB, and local retention is 1 ms to 4 s, so most old records are only in the store, and a replica
// that returns or is added usually starts after the remote records.
//
// The profile `focused` runs short seeds, with the same invariants for the tiered topics. They leave out the groups,
// the compacted topic and the phases with a single node fault. Their overlapping faults last 20 seconds instead of a
// minute, and are more frequent. One in 16 has the phase in which only the store fails.
//
// Three topics are tiered: the main topic with DeleteRecords, the topic of the transactions and the share group, and a
// topic that expires by time or by size and is deleted and recreated. A consumer fetches random old offsets from all
// replicas. The store is down, slow, hanging or throttling, rejects deletions, or reports a failure after a request has
// taken effect. These faults overlap with each other and with all other faults. The invariants are:
//
//   - No acknowledged record is lost. At every tick, complete segments in the store must cover the offsets between the
//     log start and each replica's local start. At the end, every replica must serve the same bytes across both tiers.
//   - A fetch returns the requested offset, and is out of range only below the log start. A lookup by timestamp skips
//     no record. Checked at each response.
//   - No aborted record is served, and no committed record is hidden. At the end, all read_committed responses and all
//     replicas are compared with the acknowledged commits.
//   - The log start never moves back. Checked at every tick: not on any replica, and not on a leader below a value that
//     all replicas have had.
//   - Retention deletes nothing too early. Checked at every tick, against the age and size of the records.
//   - Uploads and retention catch up. At the end, the idle main topic must leave all disks, and the expiring topic must
//     be within its limit.
//   - No object is leaked. At the end, the topics are deleted, emptied with DeleteRecords or switched off. No object of
//     a segment may remain, including those of failed uploads.
//   - A fault of the store alone causes no outage. For 5 s in a healthy cluster, no produce request or coordinator
//     request may take more than 100 ms, and no ISR may shrink.
//
// # Combined features
//
// A seed chooses each of backups, a mirror, undeletes, the schema registry and security with a probability of a
// quarter, or of a half in the profile `features` (features.go). They run in the same cluster as compaction,
// transactions, the share group, tiered storage and self-repair, and the other invariants make no exception for them.
// The totals count the seeds of each pair. At the end, the restored backups and the promoted mirror are compared with
// the cluster (contents.go).
//
//   - With backups: Incremental backups are taken throughout the faults, each with a burst of transactions at its cut.
//     The last one and a random earlier one are restored to a new node. Invariant: The last one has the cluster's
//     committed records, keys, schemas and offsets of both kinds of groups. The earlier one has all that was
//     acknowledged before it. Each one has whole transactions unless it has warned.
//   - With backups of a processor: A lagging processor reads, writes results, commits and purges its input. A third of
//     the backups are throttled. The snapshots of each complete backup and of a random time after it are read without a
//     node. Invariant: Each input has a result or is unread, unless the restore names it as deleted between two backups
//     or reports a partial backup.
//   - With a mirror: A single node without faults mirrors the cluster. Invariant: It has the same contents before and
//     after a promotion. It never needs `recover`.
//   - With undeletes: The topic of the transactions and the share group, or the compacted topic, is deleted under load
//     and undeleted within 8 s. A node may be down meanwhile. Invariant: All clients are served again.
//   - With the registry: A client registers schemas. Invariant: No ID is lost or reused, and writes never stay stopped.
//   - With security: Nodes authenticate with SASL, and brokers have only the documented permissions (docs/security.md).
//     A client requests a topic that an ACL denies. Invariant: No node ever allows that, and no copy has the topic.
//     The standby and the restored nodes have an authorizer, and get the cluster's ACLs.
//
// # Reported status
//
// The profile `status` runs only producers, and four rounds of up to three faults that last: cut links, firewalls,
// frozen, stopped and killed nodes, and full or hanging disks. Ten seconds into a round, it runs the queries of
// `gregor cluster health`, `topics list`, `topics describe` and the console's cluster page through each node, and
// scrapes each node's metrics. The invariants are:
//
//   - Nothing calls a partition ok that has accepted no record since the faults began. Checked for partitions that
//     still accept none after the producers have tried each node again. The metrics pass if a node cannot be scraped,
//     or counts a problem or an offline partition.
//   - A query takes at most five seconds. Checked for each query whose bootstrap server responds.
//   - When the faults end, all problems clear. Checked within ten seconds after all replicas are in sync again.
package sim
