// Package longrun simulates hours or days of a cluster with default intervals and slow disks, and checks that no
// background task makes a client wait. It has only tests:
//
//	make sim PROFILE=timers COUNT=2
//	go test ./internal/testkit/sim/longrun -v -run TestSeeds -first 7 -nodes 3 -duration 26h
//
// A run writes old records and restarts the nodes, so that those records are unverified. It then probes the cluster with
// writes and reads, rarely while the disks are idle and often while a background task uses them. No probe may fail or
// exceed a time limit. At the end, each task that was due must have run.
//
// Virtual time does not advance while a goroutine waits for a mutex. Therefore only the file operations that must not
// hold a contended mutex are slow. If a request does wait for one of them on a mutex, time stops, and a watchdog on the
// real clock fails the run with the stacks of all goroutines.
package longrun
