// Package sim runs whole clusters through faults that a seed picks, on the virtual time of testing/synctest, with a network and disks
// in memory, and judges them. Only tests run it:
//
//	go test ./internal/sim -run TestSeeds -seeds 10000 -timeout 0
//	go test ./internal/sim -run TestSeeds -first 4711 -seeds 1 -count 20 -history
//	go test ./internal/sim -run TestPlanted -planted -timeout 0
//
// For a minute clients produce and consume (clients.go), share partitions in a group (groups.go) and
// write in transactions (transactions.go) while faults come and go (faults.go). Whenever all goroutines rest, every tick,
// the judge looks into all brokers (judge.go). Then all is healed, and the cluster has a bounded time to be whole again.
//
// doc/decisions/0023 says how far a seed repeats, and where the faults are not the real ones.
package sim
