// Package controller decides changes to the cluster's metadata: topics, partitions, configurations, broker
// registrations, ACLs, quotas, credentials and producer IDs. (Kafka classes QuorumController,
// ReplicationControlManager, ConfigurationControlManager and ClusterControlManager.)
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
// # Registration after a restart
//
// The times in this section and the next are those of the default settings. A "session" is broker.session.timeout.ms,
// and "early fencing" is fencing before the session has expired.
//
// When a process registers with the log directories of a registered broker, the wait depends on the old process:
//
//	the old process                                                          the new one registers
//	---------------                                                          ---------------------
//	has shut down cleanly, or was fenced because it has ended                at once
//	had the same advertised listeners, and its connection has closed         at once
//	had the same advertised listeners, and has not contacted a new active    0.6 seconds after the election, or 2.3
//	  controller                                                               if early fencing is off
//	had the same advertised listeners, and is silent, as after a power loss  after 2.5 seconds of silence, or the
//	                                                                           session if early fencing is off
//	had other advertised listeners                                           likewise, but only after the session
//	                                                                           while the old connection is open
//	still sends heartbeats                                                   not until a session after the last one
//
// # Resignation of an unreachable controller
//
//	the controller resigns if                         after
//	-------------------------                         -----
//	most brokers on other nodes that are known to be  5 to 7 seconds, or the session if early fencing is off
//	  running send no heartbeats, or no broker does
//	no other node has an unfenced broker, and no      four times the quorum's fetch or request timeout, whichever
//	  voter connects to it                              is longer: 8 seconds
//
// The node then declines the leadership for two sessions per voter, which is 54 seconds with three voters. If all
// brokers have really failed, each voter therefore leads once, and the last one fences them.
//
// # Concurrency
//
// One goroutine decides all changes. In a multi-node cluster, the Repairer has another one for self-repair, which has
// no timer while self-repair is off. Repairer.mu is a leaf lock, and is not held during a request or a wait.
//
// # Subpackages
//
//	balance   the planner of rebalance, drain and self-repair
//	clocks    compares the clocks of the nodes, so that one that is far ahead deletes nothing by time
//	liveness  finds brokers that have stopped or gone silent, before their sessions expire
package controller
