// Package rpc contains the Kafka requests that a node sends to other nodes. Package api is its counterpart: it serves
// inbound requests, and this package never calls it.
//
//	to a partition leader     Leader               Fetch and ListOffsets of a follower
//	                          MarkerSender         WriteTxnMarkers of the transaction coordinator
//	                          EndOffsets           ListOffsets and OffsetForLeaderEpoch, for the consumer lag metrics
//	                          DeadLetterProducer   Produce, for the dead letters of share groups
//	                          RemoteLogMetadata    Produce, Fetch and ListOffsets on __remote_log_metadata
//	to any broker             GroupExplainer       DescribeCluster, for that broker's view of a group
//	to a txn coordinator      Peers                AddPartitionsToTxn, to verify a produce request
//	to a share coordinator    ShareStates          the five APIs for the state of share partitions
//	to the active controller  ClusterController    registration, heartbeats, ISR changes, directories, new topics
//	                          SendLogReports       reports for best-log elections
//	                          SendDiskReport       reports for self-repair
//	                          ProducerIDAllocator  AllocateProducerIds
//	                          Forwarder            client requests, wrapped in an Envelope
//	to a given controller     MetadataSource       the metadata log and its snapshots, voter changes
//
// Peers holds the connections for transactions and share groups, and ControllerChannel those to controllers; a Leader
// and EndOffsets have their own. Each connection is a peer.Client. Concurrent verifications, markers and share state
// calls share requests through a batcher.
//
// # Rules
//
//   - Responses may come from any release of Kafka or gregor, so their lengths and contents are checked.
//   - When the destination is this node, ClusterController, MarkerSender, ShareStates and RemoteLogMetadata make a
//     direct call instead.
//   - A method makes one attempt unless its comment says that it retries.
//   - A change is executed at most once. ErrNoController and controller.NotController mean that it was not processed,
//     and it may be sent again. After ErrOutcomeUnknown or controller.OutcomeUnknown, only an idempotent one may.
//
// # Concurrency
//
// A batcher has one goroutine for each request that several calls share, up to 8 per lane, until the response arrives.
// Peers.mu, ControllerChannel.mu, ProducerIDAllocator.mu and batcher.mu are leaf locks, and are not held during a
// request or a wait.
//
// # Subpackages
//
//	errcode  maps Go errors to Kafka's error codes; the lower layers return only Go errors
package rpc
