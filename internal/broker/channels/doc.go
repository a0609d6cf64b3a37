// Package channels holds the security of a node: TLS and SASL for each listener, the dialers to other nodes, the
// authorizer, and the rules for who may sign in over HTTP.
package channels
