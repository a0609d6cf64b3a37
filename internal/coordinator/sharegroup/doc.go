// Package sharegroup holds the state of a share group (KIP-932) in the group coordinator: its members, their
// assignments, and the partitions for which the share coordinator has state. It corresponds to Kafka's ShareGroup and
// SimpleAssignor. It does no I/O; package group runs it, writes its records and calls the share coordinator.
//
// # Epochs
//
// The group epoch increases when the subscriptions or the assignable partitions change. A heartbeat then computes a
// target assignment for that epoch, at most once per share.assignment.interval.ms. Members do not own their partitions,
// so nothing is revoked: the next heartbeat of each member moves it directly to its target.
//
// # Share partitions
//
//	unknown ──> initializing ──> initialized ──> deleting ──> unknown
//
// A partition is recorded as initializing or deleting before the share coordinator is called, so that a later group
// coordinator can finish the work. Only initialized partitions are assigned.
//
// # Records
//
//	10 member metadata   11 group epoch   12 target epoch   13 member target   14 member assignment   15 share partitions
package sharegroup
