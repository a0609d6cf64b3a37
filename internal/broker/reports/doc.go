// Package reports sends the active controller what it cannot request from a broker: the logs of partitions without a
// leader, and the use of the disks. A dedicated controller has no credentials for the brokers' listeners.
//
// Both kinds of reports are sent in the background, and only in a multi-node cluster. The log reports have no timer
// while all of the broker's partitions have a leader, and the disk reports have none while self-repair is off.
package reports
