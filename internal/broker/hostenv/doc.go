// Package hostenv has what a node takes from its machine: the Env, the sockets that it listens on, and connections to
// other nodes.
//
// A node resolves another node's name for each new connection, and once a second while a connection attempt gets no
// response. While DNS fails, it uses the last known addresses; see Names.
//
// A listener on 127.0.0.1 has one goroutine for each loopback address, until its socket accepts a connection or is
// closed.
package hostenv
