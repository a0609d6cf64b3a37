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
//   - Every broker replays the committed records. Only the partition's leader writes, one request at a time, and only if the log
//     still ends where the state did when it decided.
//   - A write is acknowledged after the metadata log has recorded it too (extension.RegistryProgress). A topic that is behind
//     that record has lost writes, and no further one is accepted until an operator has agreed.
//   - "Not found" is returned only by a broker that has caught up with the progress on the active controller since the request
//     arrived.
//   - While a mirror copies the topic, the registry only reads it. See mirror.go.
//
// docs/decisions/0057-schema-registry.md has the reasons.
//
// # Subpackages
//
//	store  the records of _schemas, and the state that they result in
//	model  the rules for subjects, IDs and modes
//	work   the memory and the turns of requests
//	host   the interfaces between the registry and the broker
package registry
