// Package quorumrecovery is a node's part in the recovery of a lost quorum: it serves the requests of gregor cluster
// recover, applies their orders and the overriding flags at startup, and stops the node if it has seen newer metadata than
// the quorum's.
package quorumrecovery
