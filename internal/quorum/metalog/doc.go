// Package metalog stores the cluster's metadata log, __cluster_metadata-0, in the files that Kafka's KRaft reads and
// writes. It provides hashicorp/raft's three stores: the Log, the Snapshots and the QuorumState. It starts no goroutine
// and uses no network; package quorum runs the consensus on top of it.
//
// # Mapping between raft and KRaft
//
// There is no separate raft log. raft's entries are the batches of the metadata log, so a commit costs one write and
// one sync, and a directory can move from Kafka to gregor and back (docs/decisions/0001).
//
//	raft                          __cluster_metadata-0
//	entry                         batch (format v2)
//	index                         number of the batch, counted from an anchor when the log is opened
//	term                          leader epoch of the batch
//	no-op at the start of a term  control batch with a LeaderChangeMessage
//	configuration                 control batch with KRAFT_VOTERS
//	command                       batch of metadata records; a barrier is a batch with a NoOpRecord
//	current term, vote            quorum-state
//	snapshot                      <end offset>-<epoch>.checkpoint
//	bootstrap configuration       00000000000000000000-0000000000.checkpoint, currentVoters
//
// An anchor is a raft index that is stored in the files, in the tagged field RaftIndex of a LeaderChangeMessage or a
// snapshot header. The leader encodes each entry once, and all voters store the same bytes (docs/decisions/0001).
//
// # Files in __cluster_metadata-0
//
//	00000000000000000000.log                    segment; the name is its base offset
//	00000000000000001234-0000000002.checkpoint  snapshot of the state before offset 1234, in epoch 2
//	*.checkpoint.received                       snapshot from the leader that is replacing the log
//	quorum-state                                JSON: epoch, vote, leader, voters
//	gregor-committed                            how much of the log is known to be committed
//	leader-epoch-checkpoint                     start offset of each epoch
//	partition.metadata                          topic id of the metadata log
//	00000000000000002345.snapshot               empty producer snapshot; the log end offset at the last clean shutdown
//
// No index files are written, because Kafka rebuilds those of the metadata log at every startup.
//
// # Rules
//
//   - A batch is written and synced before raft counts it as stored.
//   - On a voter, at most one batch is unsynced at any time, so a torn tail is part of one batch. A valid batch after
//     an invalid one is corruption, and Open fails. An observer truncates both and fetches them again.
//   - Indexes are local to a voter. Open numbers the log from its last anchor. Without an anchor, a first batch at
//     offset o gets the index o+1, the highest possible.
//   - A follower stores a batch from the leader only if it continues the log exactly, including its base offset.
//   - Open writes nothing, so it reports a corrupt batch or snapshot before any file has changed. Prepare does the
//     repairs, after package ownership has checked the Inspection.
//   - After a failed write or sync, the store rejects all writes until the directory is opened again.
//   - A truncation or a received snapshot that would drop a committed batch fails the store with ErrDiverged.
//   - Readers never wait for a write or sync.
//
// # Snapshots
//
// A snapshot is due when the log has grown since the last one by more than Options.SnapshotBytes and by more than the
// size of that snapshot. The segments that it covers are then removed. Startup therefore reads at most about twice the
// size of the metadata.
//
// # Locks
//
// Log.files is taken before Log.mu. So is Snapshots.mu, because a new snapshot and the log's record of it change
// together. So is QuorumState.mu, because quorum-state is written with the current voters.
package metalog
