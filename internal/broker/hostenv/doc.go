// Package hostenv has what a node takes from its machine: the Env, the sockets that it listens on, and connections to
// other nodes.
package hostenv
