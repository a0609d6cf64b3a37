// Package share is the partition leader's side of share groups (KIP-932): it hands a partition's records to the members
// of a group, and tracks each record until it is acknowledged or archived.
//
// A Manager holds the share sessions of a broker. A session's fetches load share partitions, each of which has a window
// of records in flight. The window is a pure state machine. The partition around it reads the log, runs one timer for
// all acquisition locks, and stores changes with the share coordinator, one write at a time: acknowledgements that
// arrive during a write share the next one.
//
// Fetches that find no records wait in a queue on each of their partitions. A change wakes only the first of them,
// which wakes the next one if it leaves records behind.
//
// The lock order is Session.mu, Manager.mu, because sessions are counted while they change; and partition.fetching,
// partition.mu, partition.waiters. Only partition.fetching is held while the log is read, and no lock is held during a
// call to the coordinator.
//
// An append takes neither partition.fetching nor partition.mu. Each loaded share partition has one goroutine, and a
// second while it writes dead letters. They end when the leader changes or the group's last session on the broker ends,
// but not before the dead letters are written. A new leader also loads a partition without a session if it has dead letters.
package share
