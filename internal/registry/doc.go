// Package registry is a schema registry with Confluent's API, whose state is the topic _schemas.
//
//	HTTP, or a tagged field of DescribeCluster
//	   |
//	 routes --reads--> model --> store.State <-- follower <-- _schemas-0
//	   |                                                         ^
//	   +----writes--> the partition's leader: model, then one batch, then the progress
//
// # Rules
//
//   - Every broker replays the committed records. Only the partition's leader writes, one request at a time, and only
//     if the log still ends where the state did when it decided.
//   - A write is acknowledged after the metadata log has recorded it too (extension.RegistryProgress). A topic that is
//     behind that record has lost writes, and no further one is accepted until an operator has agreed.
//   - "Not found" is returned only by a broker that has caught up with the progress on the active controller since the
//     request arrived.
//   - While a mirror copies the topic, the registry only reads it. See mirror.go.
//
// docs/decisions/0057-schema-registry.md has the reasons.
//
// # Concurrency
//
// A Service has one goroutine that follows _schemas, one for the leader's checkpoints, and one per wait for the leader
// that cancels it after an election. They start when a broker of the cluster has a registry listener, when a topic
// validates a record, or when the tier's backup needs the schemas.
//
// Large messages and large work wait in a work.Queue, for up to 10 seconds. There is one turn for every two cores, if
// each gets 256 MiB.
//
// A request takes the queues of `memory`, a turn, Service.writing, and then the locks of an append. A turn ends before
// the append. Service.writing is held until the batch and its record in the metadata are committed, and reads do not
// take it. store.State.mu, work.Queue.mu and work.cache.mu are leaf locks, and are not held during a request or a wait.
//
// # Subpackages
//
//	store  the records of _schemas, and the state that they result in
//	model  the rules for subjects, IDs and modes
//	work   the memory and the turns of requests
//	host   the interfaces between the registry and the broker
package registry
