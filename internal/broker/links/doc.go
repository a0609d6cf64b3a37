// Package links opens a broker's connections to the other brokers: for replication, coordinators, lag and failure
// detection.
package links
