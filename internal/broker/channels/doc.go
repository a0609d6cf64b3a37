// Package channels holds the security of a node: TLS and SASL for each listener, the dialers to other nodes, the
// authorizer, and the rules for who may sign in over HTTP.
//
// One goroutine watches the TLS certificates, and one per JWKS refreshes it. The mutex of a Set is held while
// certificates are read.
package channels
