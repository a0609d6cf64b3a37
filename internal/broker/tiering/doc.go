// Package tiering builds the components of tiered storage, and connects them to a broker's replicas, metadata, metrics
// and health.
package tiering
