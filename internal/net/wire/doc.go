// Package wire implements Kafka's network layer: listeners, connections, framing, and request and response headers.
// Package api interprets the request bodies.
//
// # Frames
//
//	request   size int32 | key int16 | version int16 | correlation int32 | client id | tags | body
//	response  size int32 | correlation int32 | tags | body
//
// The size counts the bytes after itself. The client ID is a nullable string with an int16 length in every version.
// Tags are present if the version of the body is flexible, except in the response header of ApiVersions.
//
// # Connections
//
// One goroutine reads a frame, calls the Handler and writes the response, so responses are sent in request order
// without a queue.
//
//   - A connection borrows a read buffer only while it has unprocessed bytes, so an idle connection holds a goroutine
//     but no buffer. A frame that fits in the read buffer is handled in place. A larger one, called a long frame, is
//     read into its own buffer, which counts against Memory.BufferBytes. One above Memory.HeldMax goes to the Spooler.
//   - If the client pipelines, responses accumulate in one buffer until the socket has no further request, the Handler
//     is about to wait, or the buffer is large. Otherwise each response is sent before the next read.
//   - A file range (Response.AppendSlice) of at least 64 KiB is sent with sendfile. A shorter one is read into the
//     response buffer. Data that is generated while it is sent is a Body (Response.AppendBody).
//   - A response that must wait for the disk or for followers (Response.Defer) goes to a second goroutine, the
//     responder, which starts on first use. The first goroutine continues to read, and later responses queue after the
//     deferred one. If the client does not pipeline, the first goroutine waits for the response itself.
//   - A connection that exceeds a quota (Request.Mute) gets its response, and is then not read for the throttle time.
//
// # Authentication
//
// On a listener with a ListenerSecurity, the connection's goroutine first performs the TLS handshake, and then passes
// frames to a SASL Session until the client has authenticated. Until then the connection is tracked by pendingAuth,
// which limits the time, number and bytes of unauthenticated connections. A Session that can expire also sees all later
// frames. With TLS, file ranges are copied through memory, and TLS records are batched into larger writes.
//
// A connection is closed when its credential ends (package sessions). It then sends nothing more, except that it has 5 s
// for its outstanding responses after a password's rollout time, or if its last request can itself remove a credential.
//
// # Limits
//
// The server limits the number of connections, connections per address, frame size, deferred responses per connection
// and idle time. Two pools limit memory. One is for long frames, which are charged as their bytes arrive. The other is
// for large responses, which are charged before they are built (Request.Reserve) and until they are sent. A malformed
// frame or header closes only its own connection. connmemory.go limits the memory of the connections themselves.
// docs/limits.md lists the values.
//
// # Requests that wait for memory
//
// The same rules apply to queued.max.request.bytes and gregor.queued.max.response.bytes:
//
//   - Small requests and responses do not count and never wait. Heartbeats and most fetches are among them.
//   - A request is charged for the buffer that holds the bytes received so far, not for its announced size. A response
//     is charged an estimate while it is built, and then its length until the client has read it. Records that are sent
//     directly from their files are not charged.
//   - Fetch requests of followers do not wait for the response budget, because other requests wait for replication.
//   - The smallest waiting request is served first. The last quarter of a budget is reserved for sizes up to about 1
//     MiB, and the last eighth for sizes up to 256 KiB.
//   - The request that has waited longest may exceed the budget. Every request is therefore served eventually, even one
//     that is larger than the budget.
//   - While requests wait, slow clients may together hold a quarter of the budget. Beyond that, the broker disconnects
//     those that hold the most. A client counts as slow after 5 s of sending a request or 2 s of reading a response,
//     plus 1 s for each 16 MiB. The time that a large fetch waits for records counts too.
//
// # Concurrency
//
// A Server has these goroutines:
//
//	goroutines                                                                lifetime
//	----------                                                                --------
//	one accept loop per listener, including controller listeners; one that    until shutdown
//	  closes idle connections
//	one per connection, and a second while responses are deferred             until the connection closes; Raft
//	                                                                            takes over the connections of other
//	                                                                            voters
//	one per connection that is held by its address's rate limit, up to 1,024  one quota window
//
// pool.mu is taken before holderList.mu, when memory is granted to a waiting request. Server.mu is taken before
// pendingAuth.mu, when an unauthenticated connection is closed to make room for a new one.
//
// # Performance
//
//   - The pools take their mutex only while memory is short.
//   - On Linux, reads and writes of up to 64 KiB on plaintext client connections are raw system calls. They neither
//     wake Go's system monitor nor hand the processor to another thread.
//   - Reading ahead of crypto/tls gains almost nothing.
package wire
