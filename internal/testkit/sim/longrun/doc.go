// Package longrun simulates hours or days of a cluster with default intervals and slow disks, and checks that no
// background task makes a client wait. It has only tests:
//
//	make sim PROFILE=timers COUNT=2
//	go test ./internal/testkit/sim/longrun -v -run TestSeeds -first 7 -nodes 3 -duration 26h
//
// The profile `timers` runs one node for 171 virtual hours with default intervals, which is past the second scrub and
// past retention.ms. timers-cluster runs three nodes for 26 hours. The default tests run one node for two hours.
//
// A run writes old records and restarts the nodes, so that those records are unverified. It then probes the cluster
// with writes and reads, rarely while the disks are idle and often while a background task uses them. No write, read or
// offset commit may fail or take more than 500 ms. At the end, each task that was due must have run. The run has no
// moves, repairs or tiered storage.
//
// Virtual time does not advance while a goroutine waits for a mutex. Therefore only the file operations that must not
// hold a contended mutex are slow: a cold read takes 4 to 12 ms, and the sync or removal of a segment 1 to 4 seconds.
// Appends, index files and checkpoints are not slow. If a request does wait for a slow operation on a mutex, time
// stops, and a watchdog on the real clock fails the run with the stacks of all goroutines.
package longrun
