// Package controller decides changes to the cluster's metadata: topics, partitions, configurations, broker
// registrations, ACLs, quotas, credentials and producer IDs. (Kafka classes QuorumController, ReplicationControlManager,
// ConfigurationControlManager and ClusterControlManager.)
//
// A decision is a pure function of a metadata Image, a request and a decisionContext, which supplies the time,
// randomness and the offset of the first record. It returns the records to commit and the response. A Controller makes
// one decision at a time and proposes its records to the quorum. Each decision sees the records of the previous ones,
// even if those are not committed yet. The records of one request are committed atomically. See docs/decisions/0013.
//
// # Rules
//
//   - Requests and results are plain structs, so this package does not depend on the wire protocol. Where Kafka
//     returns an error code, this package returns an *Error whose Kind is the name of that code.
//   - The topics or resources of one request are decided independently. Each has its own result, and a rejected one
//     produces no records.
//   - With validateOnly, a request is decided but its records are discarded.
//
// # Subpackages
//
//	balance   the planner of rebalance, drain and self-repair
//	liveness  finds brokers that have stopped or gone silent, before their sessions expire
package controller
