// Package quorum replicates the cluster's metadata and publishes it as a sequence of metadata.Images. It corresponds to
// Kafka's KafkaRaftClient. Consensus is provided by hashicorp/raft, and package metalog stores raft's state in KRaft's
// file formats.
//
// # Modes
//
// Read chooses one mode.Mode, which does not change afterwards. Code that depends on the kind of node tests the mode,
// not whether some component is nil.
//
//	Standalone  has no controller listener; runs raft without a network, and is the leader when Start returns
//	OnlyVoter   is also the leader when Start returns, but accepts observers and further voters
//	Voter       takes part in elections; without a vote it is a learner (docs/decisions/0001)
//	Observer    does not run raft; replicates with Kafka's Fetch and FetchSnapshot (docs/decisions/0020)
//
// In the first two modes, Read applies the whole log. In the other two, it applies only the snapshot, because the
// leader decides how much of the log is committed. Voters talk raft's protocol on connections that begin with a Hello.
// The leader serves Fetch and FetchSnapshot to gregor's observers and to Kafka's brokers alike.
//
// # Rules
//
//   - Read writes nothing, so that the caller can check the Inspection before Start changes any file.
//   - Between Read and Start, Admit compares this controller's history with the others' (docs/decisions/0040).
//   - A proposal builds on earlier ones before they are committed (see Tail). If one fails, all later ones fail too.
//   - raft commits one batch of proposals at a time. Proposals that arrive meanwhile share the next batch, up to 1 MiB,
//     and are never split. One Delta can therefore describe several proposals, as with Kafka's controller.
//   - Subscribers are called in log order, one at a time, on the publisher's goroutine, while raft continues. A caller
//     that waits for its proposal also waits for the subscribers.
//   - A voter whose disk hangs is suspended: it transfers its leadership and sends no heartbeats (see monitor). Leader
//     and the readers of the log never wait for a write or sync.
//   - With FastFailover, a follower detects the failure of its leader (leaderWatch) and starts the election without
//     waiting for raft's timers (campaign), and an observer requests the new leader from all controllers (search).
//
// # Elections
//
// gregor's brokers switch to a new controller as soon as it is elected. Kafka's brokers try the other controllers as
// soon as their connection fails, but wait for a frozen controller until their own fetch times out after 2 seconds.
//
// If three leaders have been lost within 15 seconds, the voters slow down. They wait for the whole
// controller.quorum.fetch.timeout.ms for a silent leader, and up to 400 ms for one that seems to have crashed.
// docs/decisions/0035 gives the reasons.
//
// An election waits for about twelve writes and syncs of the metadata disks, one after another. On slow disks the
// voters extend their election timeouts by that time.
//
// A leader that transfers its leadership picks the first voter that confirms that it has the whole log. A voter
// declines while its own disk hangs or while it is stuck applying metadata. If no voter takes over, a healthy leader
// continues to lead.
//
// gregor's quorum uses hashicorp/raft, which restricts how the timeouts relate to each other. This causes two
// differences from Kafka:
//
//   - A leader waits for a majority for one fetch timeout. Kafka's leader waits 1.5 times as long.
//   - If an election fails after a successful pre-vote, as in a split vote, the next one starts after one to two times
//     the longer of the fetch timeout and the election timeout.
//
// # Concurrency
//
// resignation.mu is a leaf lock, and is not held during a request or a wait. The other locks are taken in these orders:
//
//   - Quorum.proposals.mu, metalog.Log.mu. Tail reads the log end offset when no proposal is in flight.
//   - Quorum.snapshotting, metalog.Log.files, metalog.Log.mu. The first two are channels that are held during syncs;
//     readers need only the last.
//   - Quorum.transferring, Quorum.proposals.committing. Both are channels that are held during requests, and the wait
//     for the second one is limited.
//
// A Quorum has these goroutines:
//
//	goroutines                                                                              lifetime
//	----------                                                                              --------
//	Raft's own; the snapshot writer; the publisher, which calls subscribers in log order;   until shutdown
//	  one that commits proposals and one that completes them
//	on a voter: a monitor of its disk and its leader, and one that passes requests to Raft  until shutdown
//	on a voter: one that detects a failed leader, and one that probes the leader            until shutdown
//	on a controller: one that compares histories with the other controllers, every 250 ms   until shutdown
//	  until it has followed a leader and then every 30 s, with one more per request
//	one per other voter that requests pre-votes; on an observer, one per controller that    until a leader is found
//	  requests the leader
//	one per snapshot that is being received; one per other voter during a leadership        until the operation
//	  transfer                                                                                ends
//	on the leader: one per other voter that announces commits, and one per learner, up to   at most until shutdown
//	  32
//	in a multi-node cluster: one that stores the committed offset                           until shutdown
//	on an observer: the fetch loop, instead of Raft's goroutines and the snapshot writer    until shutdown
//	on a controller: one that tests whether the leader accepts connections                  until shutdown
//	on a controller: one that starts to offer connections (docs/decisions/0035) when the    until shutdown
//	  leader is silent
//	after resigning as unreachable or losing the leader: four per other voter that offer    until that voter
//	  connections, and one per offered connection in use                                      reaches this node, or
//	                                                                                          the connection ends
//
// # Subpackages
//
//	metalog             the metadata log, its snapshots and quorum-state, in KRaft's formats
//	lineage             the history ID, which keeps clusters with the same cluster ID apart
//	suspension          the stored reports that the metadata has gone back
//	recoveryplan        the plan to recover a lost quorum
//	recoverer           makes and executes that plan
package quorum
