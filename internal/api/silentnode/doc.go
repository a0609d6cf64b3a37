// Package silentnode gets clients off a broker that has been fenced without closing its connections.
//
// Such a client waits for its own timeout, because it has no reason to request new metadata. The other brokers give it
// one: on each connection, they fail one partition of one request with NOT_LEADER_OR_FOLLOWER. This package calls that
// a prompt, and decides who gets one. Package api writes the responses. docs/decisions/0056 has the reasons for the
// rules.
//
// # Rules
//
//   - Only libraries that are known to gain are prompted. A connection names its library in ApiVersions.
//   - A connection gets at most one prompt for each fencing, and none if it was opened afterwards.
//   - A producer is prompted only if it is idempotent and not transactional. Its later batches for the partition are
//     rejected as well, until it repeats the first one. It therefore sees what a brief change of the leader looks like.
//
// Watch.mu is a leaf lock, and is not held during a request or a wait.
package silentnode
