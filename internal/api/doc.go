// Package api serves inbound Kafka requests, with one file per API key: 00_produce.go, 01_fetch.go and so on. It knows
// the protocol's structs and versions, and translates requests into calls to the lower layers, which do not. (Kafka
// classes KafkaApis and ControllerApis.)
//
// # Rules
//
//   - One row of the table in apis.go describes an API: its versions, handler, listeners, forwarding, ACL rule, and
//     how it gets into the history of changes (audit.go).
//     ApiVersions advertises that table, except for the APIs that Kafka also serves without advertising them.
//   - This package opens no connections; requests to other nodes are sent by package rpc. No lower layer calls it.
//   - Produce and Fetch are parsed and encoded by hand, without an allocation per partition, which tests check with
//     testing.AllocsPerRun. ListOffsets, Metadata and OffsetFetch encode only their responses by hand (streaming.go).
//     All other handlers use kmsg's structs, and Server.serveDecoded does their decoding, authorization, throttling and
//     encoding.
//   - A handler may block. As in Kafka, the connection reads no further request until it returns. Its context is
//     canceled when the connection is closed.
//   - A handler reports a failed operation in the response, with a code from package errcode. It returns an error only
//     if no response is possible, and that closes the connection.
//   - A handler whose response can be much larger than its request needs a case in reserveDecoded or a call of gather,
//     and a case in dropRepeats if the request can repeat a name.
//
// # Memory
//
// The package counts a request's entries before decoding it (schema.go), and reserves an estimate
// (docs/limits.md#the-cost-of-one-request) in the pool for responses (memory.go). The response is charged until it is
// sent. Down-conversion has its own budget, and runs one conversion per CPU (conversions.go).
//
// # First batches
//
// A broker remembers for five seconds that it has told a producer to retry its batch with sequence 0. Meanwhile a log
// that ends at offset 0 accepts no other batch of that producer, which would have overtaken the first (KAFKA-15591).
// Any other producer may start with any sequence, because it may have written to a deleted topic of that name, and some
// libraries treat the error as fatal.
//
// # Performance
//
// Garbage dominates the cost of a large request, because each collection visits every partition of the broker.
// BenchmarkMonitoring measures the requests for offsets and metadata, and TestMonitoringAllocations counts their
// allocations.
//
//   - ListOffsets, OffsetFetch and Metadata encode their responses directly into the connection's buffer.
//   - Fetched offsets, the records of a commit and a coordinator's batches use recycled slices
//     (internal/support/scratch). A commit overwrites the stored offsets in place.
//   - A table of hashes finds out whether a request repeats a topic or partition. Only then are maps built.
//   - A lookup of the latest offset reads neither the clock nor the leader epoch cache. Most of its remaining time is
//     cache misses, so ListOffsets touches the memory of 64 partitions before it looks them up.
//   - Metadata remembers the brokers that it has looked up for earlier partitions of the response.
//   - DescribeLogDirs for named topics visits only their logs, and omits the broker's problems.
//   - Metadata requests for all topics copy from an encoded listing for each listener and version. After a change, only
//     the changed topics are encoded again, or all of them if a broker's registration has changed. ACLs are applied
//     while copying. The listings use at most a sixteenth of gregor.request.max.memory.bytes, and are dropped after a
//     minute.
//
// # Subpackages
//
//	inspect             collects a leader's description of one partition or record
//	silentnode          decides which clients are prompted to leave a silent broker
//	spool               keeps the records of a Produce request on a disk if they do not fit into memory
//	usage               remembers the clients and their topics
//	apitest, oversized  requests for tests
package api
