// Package disks finds the log directories that are full, slow or stalled, and tells the controller which directory
// holds each replica and which replicas cannot write.
package disks
