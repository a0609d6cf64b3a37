// Package harness has the helpers that several packages of internal/testkit/clustertest share. Unlike package cluster, it starts
// whole brokers, so the broker's own tests cannot import it.
package harness
