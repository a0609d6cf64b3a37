// Package streams holds the state of a group that uses the streams protocol (KIP-1071): its topology, members and
// epochs, the sticky task assignor, reconciliation, and the records of __consumer_offsets that store them. It does no
// I/O; package group handles the requests and timers. It corresponds to Kafka's StreamsGroup, InternalTopicManager,
// StickyTaskAssignor and CurrentAssignmentBuilder.
//
// The first member supplies the Topology. Configuring it against the cluster's topics gives the number of tasks of each
// subtopology, and the internal topics that must be created. Until all topics exist, no member gets a task. A rebalance
// then advances the same three epochs as in package consumer.
//
// # Rules
//
//   - An active task is never assigned to a member until its previous owner has confirmed the revocation or has been
//     removed.
//   - Two members of one process never hold the same task in any role, because they share a state directory.
//   - A Group is modified only by Replay or by a Change. A Change collects the records that describe it, and can be undone.
//   - A Member, a Topology and everything that they point to are immutable. A change replaces the Member.
package streams
