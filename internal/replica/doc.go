// Package replica manages the partition replicas that the metadata assigns to this broker. It tracks each partition's
// leader, leader epoch and ISR, routes appends and reads to the logs, and replicates the partitions that other brokers
// lead. (Kafka classes ReplicaManager and Partition.)
//
// # Types
//
//	PartitionState   pure decisions based on the metadata, follower fetches and controller responses
//	Partition        a PartitionState with its log, its locks and the requests that wait on it
//	Manager          all Partitions of this broker, kept in step with the metadata
//
// The scripts in testdata/state show the decisions of PartitionState for clusters of any size.
//
// # Append
//
//	Partition.Append -> check leadership and min.insync.replicas -> commitlog.Log.AppendAsLeader
//	                 -> advance the high watermark -> wake delayed fetches and produces
//
// # Fetch
//
//	Manager.Fetch -> watch and read each partition, from one snapshot of its log
//	              -> for a follower: record its log end offset, update the ISR and the high watermark
//	              -> below MinBytes: wait, read again, and repeat
//
// Manager.FetchSession does the same for only those partitions of a session that have changed (idle.go).
//
// # Replication
//
//	fetcher (up to num.replica.fetchers per leader) -> Leader.Fetch, in an incremental fetch session
//	        -> fetchState chooses the next step -> append the batches unchanged, truncate, or reset the offset
//	        -> adopt the leader's high watermark and log start offset
//
// A partition that waits for a disk does not delay the others of its fetcher. The follower runs such steps in the
// background (steps.go), and the leader reads old records in the background (prefetch.go).
//
// The scripts in testdata/fetcher show the decisions of a fetcher. Before a follower outside the ISR starts to fetch,
// planRejoin decides whether its log is kept, repaired, truncated or copied again, for example after a power loss.
//
// The leader of a mirrored partition uses a fetcher too, for the partition's leader in another cluster (mirror.go).
//
// # Rules
//
//   - Leadership does not change during an append. An append holds Partition.mu for reading, and a state change holds
//     it for writing. Consumers do not take it.
//   - The high watermark is the lowest log end offset among the in-sync replicas, or the leader's own if there are no
//     followers. It does not advance while the ISR is smaller than min.insync.replicas, capped at the replication
//     factor (KIP-966).
//   - An addition to the ISR counts for the high watermark as soon as it is requested. A removal counts only once it
//     is committed (KIP-497).
//   - Epochs never decrease. Metadata that is older than the current state is ignored.
//   - A leader epoch enters the log's epoch cache with the first batch written in it. The cache is on disk before that
//     batch is acknowledged, or soon afterwards if the partition has followers. Until the first batch, queries about
//     the epoch are served from memory, so becoming the leader writes no file.
//   - Each follower step runs while the partition is a follower in the leader epoch of the fetch, so a fetcher never
//     truncates or appends to a log that has become the leader's.
//   - Looking up a topic by name or ID takes no lock and allocates nothing. Follower state uses memory only for
//     partitions that have followers.
package replica
