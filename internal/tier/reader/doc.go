// Package reader serves the records that a partition has only in tiered storage: ranges of verified batches with their
// aborted transactions, and offsets by timestamp (Kafka classes RemoteLogReader and RemoteLogOffsetReader).
//
// Reader.Read never waits. It returns cached bytes without copying them. If something has to be downloaded, it starts
// a background read and returns ErrPending. That read wakes the partition's fetches when it is done, and keeps its
// result for the next call, so a consumer advances even if the store is slower than its fetches wait.
//
// A remote segment is used only up to the last offset that it shares with the replica's leader epochs. If its object is
// corrupt or missing, another segment that has the same offsets is used instead.
//
// A read reports corruption only after it has confirmed that the fault is in the stored object (confirm.go). Failed
// reads are listed in Health, and are repeated in the background until they succeed (recheck.go).
//
// One goroutine repeats the failed reads, and each background read and each download has its own. The mutex of the list
// of corruptions is taken before that of the cache.
package reader
