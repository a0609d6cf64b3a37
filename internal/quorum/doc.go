// Package quorum replicates the cluster's metadata and publishes it as a sequence of metadata.Images. It corresponds to
// Kafka's KafkaRaftClient. Consensus is provided by hashicorp/raft, and package metalog stores raft's state in KRaft's
// file formats.
//
// # Modes
//
// Read chooses one mode.Mode, which does not change afterwards.
//
//	Standalone  runs raft without a network, and is the leader when Start returns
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
// # Subpackages
//
//	metalog             the metadata log, its snapshots and quorum-state, in KRaft's formats
//	lineage             the history ID, which keeps clusters with the same cluster ID apart
//	suspension          the stored reports that the metadata has gone back
//	recoveryplan        the plan to recover a lost quorum
//	recoverer           makes and executes that plan
package quorum
