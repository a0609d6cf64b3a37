// Package channels holds the security of a node: TLS and SASL for each listener, the dialers to other nodes, and the
// authorizer.
package channels
