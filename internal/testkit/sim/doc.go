// Package sim is a cluster simulator. It injects faults that a seed selects, and checks Kafka's guarantees. The network
// and the disks are in memory, and time is the virtual time of testing/synctest. Only tests run it:
//
//	make sim PROFILE=ordinary COUNT=10000
//	go test ./internal/testkit/sim -run TestSeeds -profile ordinary -first 4711 -seeds 1 -count 20 -history
//
// A run draws its settings (plan.go), and builds a cluster or grows one from a single node (growth.go). Clients then
// produce and consume (clients.go), share partitions in a group (groups.go), write in transactions (transactions.go)
// and maintain a compacted topic (table.go). Others work in a share group (shares.go, sharechecker.go) and in a streams
// group (streams.go). They keep running through these phases:
//
//  1. One node fails, and the time without service must stay within a limit (failover.go, probes.go).
//  2. A harmless fault must cause no failover (failover.go). Then a deposed leader of a share partition must confirm
//     no acknowledgement (sharefencing.go). Neither may a leader that is replaced during a pause of 3 to 8 s (pause.go).
//  3. For most seeds, one node's disk is degraded until all clients are served without it (degraded.go).
//  4. For some seeds, a node is down until self-repair has replaced its replicas (repair.go).
//  5. For some seeds, a node is down while topics are recreated and the metadata log is trimmed (absence.go).
//  6. For one minute, overlapping faults are injected at random (faults.go, network.go). For some seeds, the failure
//     detectors also raise false alarms (alarms.go).
//  7. All faults end, and the cluster must recover within a time limit.
//  8. The share group must finish its backlog, and each record must have been accepted or dead-lettered (shareaudit.go).
//  9. No data may remain set aside (setaside.go).
//  10. Unless the seed syncs each record, one node or all nodes lose their power and acknowledged records with it. Clients
//     must resume, and the cluster must become healthy without an operator (powercut.go).
//
// Some seeds use tiered storage (tier.go) on an object store with faults of its own (bucket.go). They add a consumer of
// old offsets (tierreads.go), a topic that expires and is recreated (expiring.go), a phase in which only the store
// fails, and more invariants (tierchecker.go). At the end, every replica is read across both tiers, and all tiered
// records are deleted, which must empty the store (tieraudit.go). A focused seed has only the clients and phases that
// concern tiered storage (focused.go).
//
// Some seeds have further features (features.go): backups, a mirror on a standby node, the schema registry, ACLs, and
// a phase in which a topic is deleted and undeleted. At the end, the restored backups and the promoted mirror are compared
// with the cluster (contents.go).
//
// A status seed has only producers, and faults that last. It checks what the commands and the metrics report (status.go).
//
// A seed with an operator has its own cluster, faults and checks; see package operator.
// Package longrun runs past the default timers on slow disks.
//
// At every tick, when all goroutines are blocked, the checker tests the invariants on all brokers (checker.go).
//
// A seed determines the faults but not the goroutine schedule, so a failure may need several runs to reproduce.
// docs/decisions/0023 has the reasons, and internal/testkit/sim/test-exceptions.md lists where the simulated faults differ from real ones.
//
// The profile "races" has other phases, which time each crash or late request by the state of the cluster (races.go).
package sim
