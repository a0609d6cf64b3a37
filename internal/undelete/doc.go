// Package undelete is a broker's part in the grace period of deleted topics (docs/backup.md#undelete-a-topic). A Keeper
// makes the broker's logs follow the controller's list of deleted topics, asks the controller to shorten that list when
// time or disk space runs out, and serves the commands that list, undelete and purge those topics.
//
// The controller makes all decisions. Package undeletestate has what it stores.
//
// A replica rejoins the ISR only if it was in sync at the deletion and has its files. Grace periods above 5.5 hours are
// rounded up to whole hours. A period ends early if a mirror creates the same topic ID, or if free space comes within a
// tenth of the disk or 1 GiB of the reserve, whichever is less. While any topic is in its grace period, the Keeper's
// goroutine checks the clock and the free space twice a second.
package undelete
