// Package groups copies the offsets of groups from the source of a mirror.
//
// Every broker runs one Syncer for each mirror. It copies only the groups that the broker's own coordinator serves, so no
// write crosses the network. A round has these steps:
//
//  1. Read the copied offsets and the takeovers from the local shards of __consumer_offsets.
//  2. List the source's groups, and fetch the offsets of those that belong to these shards.
//  3. Ask the local partition leaders about the offsets that differ. They lower each one to the high watermark, and add the
//     leader epoch of the preceding record. Clients skip records or stall if an offset or an epoch is ahead of the log.
//  4. Write the offsets that still differ. The coordinator drops those that a client has taken over meanwhile.
//
// A Syncer never deletes an offset, because a group that the source does not list may only be hidden or unavailable.
package groups
