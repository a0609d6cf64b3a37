// Package undelete is a broker's part in the grace period of deleted topics (docs/backup.md#undelete-a-topic). A Keeper
// makes the broker's logs follow the controller's list of deleted topics, asks the controller to shorten that list when
// time or disk space runs out, and serves the commands that list, undelete and purge those topics.
//
// The controller makes all decisions. Package undeletestate has what it stores.
//
// A replica rejoins the ISR only if it was in sync at the deletion and has its files. Grace periods above 5.5 hours are
// rounded up to whole hours. A period ends early if a mirror creates the same topic ID, or if free space comes within a
// tenth of the disk or 1 GiB of the reserve, whichever is less. While anything is in its grace period, Keeper.Run checks
// the clock and the free space twice a second.
//
// # Records
//
// The records that only a changed setting deletes get the same grace period
// (docs/decisions/0064-grace-period-of-records.md):
//
//	former.go    notices a change, and keeps the former settings in effect for the logs
//	unset.go     makes a key that is absent at a startup a hold
//	peers.go     takes over what other brokers know, for a new replica
//	hide.go      applies the current settings at each retention check, by hiding records from clients
//	release.go   deletes hidden records when the controller has ended their period
//
// Keeper.RunRetention is the goroutine of hide.go. formerSettings.mu is locked before the mutexes of the settings and
// the logs.
package undelete
