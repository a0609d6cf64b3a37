// Package planted checks that tests can fail: it runs them on a copy of the source with a deliberate bug. Only tests
// use it.
//
// One build contains all faults of a call, and an environment variable turns one of them on. A fault counts as detected
// if the tests fail with its symptom, and the same executable passes with the same arguments while no fault is on.
//
// A planted fault is a replacement of text in a function. `make planted` uses the long size, which must detect every
// fault. `go test` alone checks only that each fault still matches the source.
//
//	make planted
//	make planted LONG=    # skips the faults that the short size does not detect
//	LONG=1 go test ./internal/testkit/clustertest -v -run TestPlanted/vote_forgotten -planted   # one fault
//
// A fault of the simulator names a seed. If five runs of that seed miss the fault, the test searches seeds 1 to 300.
// Put the seed that it prints into the fault's Seed.
package planted
