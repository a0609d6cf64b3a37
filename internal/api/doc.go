// Package api serves inbound Kafka requests, with one file per API key: 00_produce.go, 01_fetch.go and so on. It knows the
// protocol's structs and versions, and translates requests into calls to the lower layers, which do not.
// (Kafka classes KafkaApis and ControllerApis.)
//
// # Rules
//
//   - One row of the table in apis.go describes an API: its versions, handler, listeners, forwarding and ACL rule.
//     ApiVersions advertises that table, except for the APIs that Kafka also serves without advertising them.
//   - This package opens no connections; requests to other nodes are sent by package rpc. No lower layer calls it.
//   - Produce and Fetch are parsed and encoded by hand, without an allocation per partition. ListOffsets, Metadata and
//     OffsetFetch encode only their responses by hand (streaming.go). All other handlers use kmsg's structs, and
//     Server.serveDecoded does their decoding, authorization, throttling and encoding.
//   - A handler may block. As in Kafka, the connection reads no further request until it returns. Its context is canceled
//     when the connection is closed.
//   - A handler reports a failed operation in the response, with a code from package errcode. It returns an error only if
//     no response is possible, and that closes the connection.
//   - A handler whose response can be much larger than its request needs a case in reserveDecoded or a call of gather,
//     and a case in dropRepeats if the request can repeat a name.
//
// # Subpackages
//
//	inspect             collects a leader's description of one partition or record
//	silentnode          decides which clients are prompted to leave a silent broker
//	spool               keeps the records of a Produce request on a disk if they do not fit into memory
//	apitest, oversized  requests for tests
package api
