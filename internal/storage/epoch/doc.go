// Package epoch keeps the leader epoch cache of one log: the offset at which each leader epoch started (Kafka class
// LeaderEpochFileCache, KIP-101). The cache is stored in the file leader-epoch-checkpoint. Both epochs and offsets
// increase, so a new entry removes older entries that contradict it.
//
// The file has no checksum, and it may be missing or stale. The log therefore compares the cache with the batches
// before the first lookup (Verify), and rebuilds it from them if they disagree (Scan and Rebuild).
package epoch
