// Package bestlog decides which replica leads a partition when no replica is known to have all committed records. KIP-966
// calls that unclean recovery. The package has the messages and the pure decision, and does no I/O.
//
//  1. Each broker sends a [Report] to the active controller for each of its replicas whose partition has no leader.
//  2. The controller keeps the reports in memory, and calls [Decide] after each report and at an interval.
//  3. The elected leader starts in the state RECOVERING, so followers set aside the records that it lacks.
//
// A report is valid for one leader epoch of the partition, one broker epoch and one epoch of the quorum. A log does not
// grow while its partition has no leader, and every election starts a new leader epoch.
package bestlog
