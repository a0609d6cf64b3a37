// Package undelete is a broker's part in the grace period of deleted topics (docs/backup.md#undelete-a-topic). A Keeper makes the broker's logs
// follow the controller's list of deleted topics, asks the controller to shorten that list when time or disk space runs out,
// and serves the commands that list, undelete and purge those topics.
//
// The controller makes all decisions. Package undeletestate has what it stores.
package undelete
