// Package peer implements a single connection from one node to another, such as a controller or a partition leader. It
// has one request in flight at a time. A Pool has several such connections. Package rpc builds a broker's requests on
// top of both.
//
// A Client connects on demand, fetches the remote node's API versions, and stays connected until an error occurs. The
// next request then reconnects. A Client never retries a request, because only the caller knows whether that is safe.
//
// Pool.mu is a leaf lock, and is not held during a request or a wait.
package peer
