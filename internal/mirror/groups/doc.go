// Package groups copies the offsets and configs of groups from the source of a mirror.
//
// Every broker runs one Syncer for each mirror. It copies only the groups that the broker's own coordinator serves, so no
// write crosses the network. A round has these steps:
//
//  1. Read the copied offsets and the takeovers from the local shards of __consumer_offsets.
//  2. List the source's groups, and read the configs and offsets of those that belong to these shards.
//  3. Ask the local partition leaders about the offsets that differ. They lower each one to the high watermark, and add the
//     leader epoch of the preceding record. Clients skip records or stall if an offset or an epoch is ahead of the log.
//  4. Write the offsets that still differ. The coordinator drops those that a client has taken over meanwhile.
//
// A group that a client has used on this cluster follows the source again once it is idle here and its offsets change there;
// see use.decide. An offset is deleted only if the source, when asked for that group, has none in a topic that it still has. A
// listing proves nothing, because it omits hidden and unavailable groups.
package groups
