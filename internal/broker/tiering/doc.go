// Package tiering builds the components of tiered storage, and connects them to a broker's replicas, metadata, metrics
// and health.
//
// After startup, one goroutine lists the objects of the topics whose tiering config may be lost.
package tiering
