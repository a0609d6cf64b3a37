// Package mirror keeps read-only copies of another cluster's topics, with equal offsets.
// docs/decisions/0058-mirroring.md explains the design.
//
//	metadata/mirrorstate  what the metadata log stores, and the changes that the controller applies
//	source                the client for the other cluster
//	mirror/groups         copies the offsets and configs of groups
//	mirror/access         copies ACLs and quotas, and compares the readers of both clusters
//	replica               fetches the batches and appends them (internal/replica/mirror.go)
//
// Every broker has a Manager, with one link for each mirror. A link has these tasks, each on its own goroutine:
//
//	poll      reads the source's metadata for the partitions that this broker leads, so that the Manager can assign them
//	report    sends failures and progress to the controller, and follows the source's log start offsets
//	promote   writes the markers of a promotion
//	recover   sets aside what the source lacks
//	repair    removes the records whose tombstones a compacted copy has missed
//	drill     undoes a drill
//	groups    copies the offsets of the groups that this broker coordinates
//	readers   stops and resumes the copies that have more readers than their source
//	discover  creates and deletes topics, and copies configs; only on the mirror's coordinator
//	access    copies ACLs and quotas; likewise
//	survey    reads the users and ACLs that are not copied; likewise
//
// The tasks act on the stored state alone, so each operation resumes after a crash or a leader change. A command may
// reach any broker, which asks the others about their partitions.
//
// A Manager has one goroutine of its own once the cluster has had a mirror. A broker also has one fetcher for each
// broker of the source from which it copies. A mirror's fetchers share its --memory on each broker, and count towards
// the memory of the replica fetchers. One batch may exceed that.
package mirror
