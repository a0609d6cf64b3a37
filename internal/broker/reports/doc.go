// Package reports sends the active controller what it cannot request from a broker: the logs of partitions without a
// leader, and the use of the disks. A dedicated controller has no credentials for the brokers' listeners.
package reports
