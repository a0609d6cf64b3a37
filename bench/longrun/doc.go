//go:build linux

// Command longrun runs three nodes and a standby for hours under the load of verifying Java, librdkafka, franz-go and
// Kafka Streams clients. It starts them on the previous release, upgrades them one at a time, and then injects a fault
// every few minutes. At the end it restores a backup, cuts the power of the three nodes, and lets the standby take
// over. The program needs root, because it mounts the nodes' disks.
//
// run.sh builds the releases, installs the clients, and passes its arguments on:
//
//	bench/longrun/run.sh    # or make longrun; about two hours, and 30 GB of disk space
//	bench/longrun/run.sh -trial -duration 6m -interval 45s -rate 0.2
//	bench/longrun/run.sh -trial -duration 1m -interval 10s -faults lose    # must fail, because it deletes records
//
// The exit status is 0 if all checks have passed, 1 if one has failed, and 2 if one could not be judged; -trial accepts
// those for which the run was too short. The run's directory keeps the report, the logs with all acknowledgements, and
// samples.csv. All processes end with the program, even if it is killed.
//
// # Setup
//
// The three nodes run from the release archive with default timers and segment sizes, TLS, SCRAM, ACLs and a memory
// limit of 1 GiB. Java, librdkafka and franz-go each run an idempotent producer, a transactional producer and a
// read_committed consumer group. Java and franz-go also form a share group. The topics include compacted and tiered
// ones. Two Kafka Streams applications, one for each group protocol, compute sums with exactly_once_v2. A fourth node
// is a standby (docs/mirroring.md). Each node has its own ext4 image for power losses (conformance/powerloss/doc.go).
//
// Self-repair is on, but has nothing to move, because each of the three nodes has all replicas. If the program cannot
// create a cgroup, it sets GOMEMLIMIT instead, and the report says so.
//
// # Phases
//
//  1. The load, schema validation, the standby and the backups begin on the previous release. The nodes are then
//     upgraded one at a time.
//  2. For 90 minutes, the run injects a fault every three minutes: `kill -9`, SIGTERM, a power loss of one node, a
//     pause of one node, of all nodes or of the standby, a crash of the active controller, an emptied disk, a bit flip
//     in a sealed segment, or a reassignment. One topic is deleted before each fault, and undeleted after it. The
//     standby and one of the three nodes never restart in this phase, because restarts hide leaks.
//  3. Before and after that phase, the three nodes lose their power together, and so does the standby. No flush key is
//     set, so nothing may be lost.
//  4. The last backup is restored, and the Streams applications move to the standby with `mirror promote`.
//  5. The three nodes lose their power, and their clients are killed. The standby takes the other topics over with
//     `mirror failover`. The nodes and their clients then start again.
//
// No command repairs anything.
//
// # Checks
//
//   - records: Each group reads every acknowledged record in order, and no aborted one. It may repeat records only
//     after an assignment, from its committed offset on. The share group receives every record at least once.
//   - audits: After each fault, a new consumer reads the topics from their start. Only retention and compaction may
//     have removed records. The topic with full-size segments is read only after an emptied disk, after a power loss of
//     one node, and at the end, when the standby and the restored backup are read too.
//   - Streams: After each fault, both clusters have exactly one result for each input, with the right count and sum.
//     After every fourth fault, the applications restore their state from the changelogs.
//   - standby: Within three minutes after each fault, it reports that it is ready and has the group offsets. It then
//     passes the audit. After the failover it serves every committed record in its files.
//   - health: `gregor cluster health` passes on both clusters after each fault, and with --probe at the end.
//     `gregor check` passes on all directories.
//   - last power loss: The run reads the three disks before the nodes start. One of them must have each record that was
//     acknowledged or read. Group offsets must remain, and no aborted record may appear.
//   - stalls: A producer stalls if it gets no acknowledgement for a partition for more than 5 s. A fault explains a
//     stall that begins at most 5 s before it, and ends at most 30 s after the node was started or resumed, or the
//     reassignment completed. The report has the host's scheduling delay for each stall, but that excuses none.
//   - resources: For each node and for the verifier, the median of the last third of the fault phase may exceed that of
//     the middle third by 10%, plus 16 MiB of memory, 4 threads in use, 16 descriptors or 512 MiB of disk space. Audits
//     open files, so the lower and the upper quartile of the descriptors are compared instead. The tier and the backups
//     count too. For the two nodes that restart, the last median of memory, threads or descriptors is compared with the
//     largest earlier sample.
//   - coverage: Each fault was injected, a full-size segment was uploaded, and retention or compaction has shortened
//     each topic under load.
//
// Resources are "not judged" if the fault phase is shorter than an hour. Disk use also needs six full-size segments.
package main
