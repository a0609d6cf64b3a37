//go:build linux

// Command soak checks that a busy or slow node is not taken for a failed one. It runs three nodes with default settings
// under a light load with acks=all and one kind of fault, by default for ten minutes, and exits with status 1 if a
// broker was fenced, a partition changed its leader epoch, or the controller quorum held an election. It exits with
// status 2 if the fault was not in effect, or after any other error.
//
//	make build
//	go -C bench run ./soak -fault pause -time 10m
//	go -C bench run ./soak -fault pause -time 1m -pause 5s    # must fail, because such pauses are failures
//
// The faults are:
//
//   - cpu: 20 busy loops for each CPU that the program may use. "setsid -w taskset -c 0" confines the run to one CPU.
//   - pause: each node is stopped by SIGSTOP for 1 s, with 1 to 10 s between its pauses. One node is paused at a time,
//     unless -pause.overlap is set.
//   - disk: each write to a file and each sync takes 300 ms longer. It needs Linux 5.19.
//   - network: packets between nodes take 200 ms in each direction, and 1% are lost. It needs root and iproute2.
//
// The nodes, helper processes and network namespaces end with the program, even if it is killed.
package main
