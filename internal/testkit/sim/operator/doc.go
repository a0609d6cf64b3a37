// Package operator simulates a cluster whose operator makes mistakes and follows docs/recovery.md. It is one kind of seed
// of package sim:
//
//	make sim PROFILE=operator COUNT=3000
//	go test ./internal/testkit/sim -run TestOperatorSeeds -first 4711 -seeds 1 -count 20 -history
//
// A run draws a cluster and its incidents (plan.go), starts the nodes under supervisors (node.go), and keeps producing
// with acks=all (clients.go). An incident affects disks (disks.go), single files (files.go), the identity of nodes
// (identity.go), ports (ports.go) or the quorum (lostquorum.go). After each one, the operator follows the manual until
// the cluster works again (manual.go).
//
// The checks (audit.go) never inspect a broker's memory. They compare the acknowledgements (ledger.go) with the bytes on
// the disks (scan.go), with what a consumer reads, and with the result of `gregor cluster health`.
//
// RunTiered (tier.go; PROFILE=operator-tiered) moves all records to a tier, whose objects the checks read too (bucket.go). Its
// incidents concern the tier's place (tierplace.go), keys (tierkeys.go) and metadata (tiermetadata.go), and other histories
// of the cluster (tierrivals.go).
//
// RunRegistry (registry.go; PROFILE=registry) adds the schema registry, and incidents that concern _schemas. Clients register
// and delete schemas on all brokers (registryclients.go). No ID may be reused or unreadable, and a loss must stop writes and be
// reported (registryaudit.go).
//
// RunMirror (mirror.go; PROFILE=mirror) runs two clusters. Clients write to one (mirrorclients.go), and the operator copies
// it to the other (mirrorcommands.go), through faults (mirrorfaults.go) and mistakes (mirrormistakes.go), until a promotion
// (mirrorpromote.go). The checks (mirrorwatch.go, mirroraudit.go) use what consumers and disks show (mirrorlogs.go).
//
// RunUndelete (undelete.go; PROFILE=undelete) deletes, recreates, undeletes and purges topics while nodes are away.
//
// RunSchedule applies one timed schedule of faults with fast failover on or off (schedule.go).
package operator
