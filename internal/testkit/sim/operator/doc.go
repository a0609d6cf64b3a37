// Package operator simulates a cluster whose operator makes mistakes and follows docs/recovery.md. It is one kind of
// seed of package sim:
//
//	make sim PROFILE=operator COUNT=3000
//	go test ./internal/testkit/sim -run TestOperatorSeeds -first 4711 -seeds 1 -count 20 -history
//
// # Incidents
//
// A run draws a cluster and its incidents (plan.go), starts the nodes under supervisors (node.go), and keeps producing
// with acks=all (clients.go). An incident affects disks (disks.go), single files (files.go), the identity of nodes
// (identity.go), ports (ports.go) or the quorum (lostquorum.go). After each one, the operator follows the manual until
// the cluster works again (manual.go).
//
// A seed has default timers, and chooses combined or dedicated controllers, the key that lists the voters, durable mode
// or not, and a min.insync.replicas of 1 or 2. It has one to three incidents. The operator skips or repeats a step in
// half of the procedures.
//
//	incident                 what happens
//	--------                 ------------
//	restored and emptied     Up to all nodes but one get an earlier snapshot or an empty disk, sometimes while ports
//	  disks                    are blocked in one direction.
//	power loss               All nodes lose unsynced data, possibly again while they start.
//	unclean election, drain  The operator gives up on brokers that later return.
//	corrupt files, failed    A segment is corrupted, a segment, the older half of a log, an index or the metadata
//	  disk                     log is deleted, or a disk returns errors.
//	clone                    Copies of running nodes start at other addresses.
//	earlier volumes          Nodes start on volumes of an earlier cluster with the same cluster ID and topic name.
//	blocked ports            No node can connect to the active controller, or the controller and one broker cannot
//	                           connect to each other.
//	lost quorum              Two or three voters lose their disks. The survivor may be stale, and a lost disk may
//	                           return after the recovery.
//
// # Invariants
//
// The checks (audit.go) never inspect a broker's memory. They compare the acknowledgements (ledger.go) with the bytes
// on the disks (scan.go), with what a consumer reads, and with the result of `gregor cluster health`.
//
//   - Every acknowledged record is on a disk, unless the operator has removed its last copy. Checked before each change
//     of a disk, and after each incident.
//   - Such a record is served at its offset. If the operator has given it up
//     (docs/decisions/0023-cluster-simulator.md#the-operator), it may be set aside, and the health check must name the
//     broker. Checked after each incident. See the exceptions (internal/testkit/sim/test-exceptions.md).
//   - The cluster is not healthy while such a record is unreadable. Checked at each health check. The consumer retries
//     for 4 s.
//   - No record crosses between two clusters, and a clone does not serve. An empty voter that has seen the cluster
//     forms no new one. Checked during the incident, and at each read.
//   - A broker that the other brokers reach keeps its partitions, and writes continue. Checked while controller ports
//     are blocked.
//   - The manual makes the cluster healthy and writable again, without emptying a survivor's disk. Checked after each
//     incident.
//
// The seeds without an operator check the opposite: their faults must leave nothing set aside. The same page has their
// exceptions.
//
// # The tier
//
// RunTiered (tier.go; PROFILE=operator-tiered) moves all records to a tier, whose objects the checks read too
// (bucket.go). Its incidents concern the tier's place (tierplace.go), keys (tierkeys.go) and metadata
// (tiermetadata.go), and other histories of the cluster (tierrivals.go).
//
// It runs a single node or a cluster whose records leave the disks within seconds. The tier is a folder or a bucket in
// memory, and one in five is encrypted. The timers of uploads and retention are shortened, and those of ownership are
// not. A seed has one or two incidents.
//
//	incident     what happens
//	--------     ------------
//	wrong place  Some or all brokers get a mistyped prefix, an empty folder or a stale copy. A folder can be
//	               unmounted while they run, also for a moment during an upload.
//	restore      A restore takes the tier over. The new brokers may have a short default retention, and the old
//	               cluster may start again.
//	clone        A copy of all disks runs beside the original. Like a replaced cluster, it produces and then
//	               deletes its records.
//	rollback     All disks return to snapshots, or one is rolled back or emptied.
//	keys         Brokers start without encryption, with another key or without the old one, or the key is rotated.
//	remote log   __remote_log_metadata is deleted, truncated or given more partitions, with or without its
//	  metadata     protection, or is corrupted on all replicas.
//
// The invariants above apply, and the records in the bucket's objects count as copies. In addition:
//
//   - A replaced cluster uploads no segment. Neither it nor a clone deletes a segment that it has not uploaded.
//   - The tier's keys read every upload, and no consumer is told that an intact record is corrupt.
//   - Only a rollback, or a clone soon after a restart of the original, needs gregor.tier.claim. Only a rollback or
//     lost metadata needs `gregor tier rebuild`. Uploads and deletions then resume.
//
// # The schema registry
//
// RunRegistry (registry.go; PROFILE=registry) adds the schema registry, and incidents that concern _schemas. Clients
// register and delete schemas on all brokers (registryclients.go). The incidents are failovers of the leader of
// _schemas or of the active controller, corruption of that topic, and its deletion. Half of the seeds compact the topic
// within seconds.
//
// No ID may get a second schema, and an ID must be readable on every reachable broker once it has been returned. A loss
// must stop writes and be reported until the operator accepts it (registryaudit.go).
//
// # Mirrors
//
// RunMirror (mirror.go; PROFILE=mirror) runs two clusters. Clients write to one (mirrorclients.go), and the operator
// copies it to the other (mirrorcommands.go), through faults (mirrorfaults.go) and mistakes (mirrormistakes.go), until
// a promotion (mirrorpromote.go). The checks (mirrorwatch.go, mirroraudit.go) use what consumers and disks show
// (mirrorlogs.go).
//
// Each cluster has one or three nodes. Idempotent producers, a transactional producer and a group use plain, compacted
// and transactional topics at the source. A seed chooses the retention mode, a delay from 4 seconds to a day, and a
// delete.retention.ms from 5 seconds to an hour. It creates a mirror, runs one to three episodes, and ends with a
// planned promotion or a failover and new writes. Half of the seeds then fail back, with up to one more episode and a
// second promotion.
//
// An episode combines up to one mistake with up to one fault in each site and one between the sites. The operator
// follows only half of the episodes with a recovery, so a promotion can also meet a mirror that has failed.
//
//	where         faults                                      mistakes
//	-----         ------                                      --------
//	source        a node is stopped, killed, isolated or      an unclean election; a restore of all disks; a deleted
//	                slow, or loses its power or its disk; a     and recreated topic; DeleteRecords; a new partition
//	                full disk; a reassignment
//	target        the same; a single node loses unsynced      a drill; writes to the copy; needless and interrupted
//	                records; a crash during create, recover,    commands; a long pause; a promotion under load; a
//	                promote, failover, drill or delete          deleted and recreated mirror
//	between them  all links are cut or slow; the link
//	                between two nodes is cut
//
// The checks also use the acknowledgements, and verify the mirror's status. The invariants are:
//
//   - Each replica of the copy is a part of one history of the source, and all replicas agree. Checked after each
//     episode and promotion, against scans of the source's disks.
//   - A record that the target has served stays readable, unless the source deleted it or its topic at least the delay
//     ago, compaction has superseded it, or `recover` has set it aside. Checked at the same times. A record that is set
//     aside must be on a disk.
//   - A read_committed consumer gets no aborted record, and no deleted key unless the readiness check warns of that.
//     Checked at the same times.
//   - No replica keeps a record of a drill. Checked after its end.
//   - A planned promotion lacks no acknowledged record, and the group continues at its offset. Checked after the
//     promotion. If the clients had stopped and no fault was active, both sides must also be equal at both isolation
//     levels.
//   - The report of a promotion has the first offset that was not copied, the aborted transactions, the missed offsets
//     and the source's last known end. No group is past that first offset. Checked after each promotion and failover.
//   - Every record of a new producer is appended, also if the target issued its ID before the mirror existed. Checked
//     after each promotion and failover.
//   - No leader epoch decreases, and those of a promoted topic are above the source's. Checked every 1.5 s on a random
//     broker, and after each promotion.
//   - A lag of zero is at most 18 s out of date, also if the source is unreachable. Checked every 1.5 s.
//   - When the faults end, the mirror catches up and is ready. Only a source that has lost records, a failback or a
//     corrupt copy may need `recover`. Checked within 90 s. The operator deletes the old copy of a recreated topic only
//     if the delay is a day, or if the source has deleted all topics.
//
// # Undeletes
//
// RunUndelete (undelete.go; PROFILE=undelete) deletes, recreates, undeletes and purges topics while nodes are away.
//
// # Fast failover on and off
//
// RunSchedule applies one timed schedule of faults with fast failover on or off (schedule.go).
// TestFastFailoverLosesNoMore runs each schedule in both ways. Up to three brokers are killed or cut off, and one then
// loses its disk or its power, all within one broker session. If the run without fast failover loses no acknowledged
// record, the run with it must lose none.
package operator
