// Package ownership runs the startup checks on a node's log directories. Before the first write, it decides whether
// the node may use them, and whether each partition directory is loaded, repaired, skipped or renamed to -stray. It is
// pure: Check takes Inputs and returns a Result.
//
// # Inputs
//
//	meta.properties                      version, cluster id, node id; package logdir has already compared them
//	process.roles, controller.quorum.*   the quorum according to the configuration
//	KRAFT_VOTERS, LeaderChange           the quorum according to the metadata log and its newest snapshot
//	quorum-state                         the same, if the log has no batch of its epoch
//	snapshots, producer snapshots,
//	leader-epoch-checkpoint              how long the metadata log once was
//	partition.metadata                   the topic id of each partition
//	offset checkpoints                   whether the directory has held partitions
//	a service's cluster file             that the node has run before, and in which cluster
//
// # Rules
//
//   - A node starts as the only voter only if no file names another voter or leader. A node starts as one of several
//     static voters only if its files name the same voters as the configuration.
//   - On a node that shares the metadata, the partitions are checked once it has caught up with the quorum.
//   - Metadata counts as lost only on grounds that no crash can produce. A torn tail after every recorded end offset is
//     a normal result of a crash.
//   - A service that has run before forms no new cluster, and starts in no other one. With new directories it can only
//     join its former cluster.
//   - A node that shares the metadata fetches a missing log again, even if its other disks have partitions.
//   - If this node has the only copy of the metadata, a partition is renamed to -stray only for a reason that the
//     metadata gives: its topic was deleted, its replica was moved away, or its id belongs to another topic. A
//     partition that the metadata does not know is skipped and stays in place.
//   - A node that has caught up with other voters trusts the image. It renames any number of partitions to -stray:
//     those of topics that a trimmed log no longer has, and those that it cannot match to the metadata while other
//     replicas serve them.
//   - Directories that use a feature that gregor lacks are rejected. So are those with tiered partitions, unless tiered
//     storage is configured.
//   - Directories that still depend on ZooKeeper are rejected, in a state in which Kafka can use them.
//   - A former voter starts as a broker once the newest voter set, in its files or the quorum's, no longer has it.
//   - A topic id is rewritten if its file is corrupt, differs in a few characters or is a copy of another topic's,
//     provided that no other directory could be the same partition.
//   - A rejection that the operator can override names the flag that does so (see Permissions).
package ownership
