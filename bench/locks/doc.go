// Package locks has the benchmark of lock contention; docs/internals/concurrency.md#state-that-partitions-share lists
// the shared state. Its brokers run in the test process, so that Go's mutex and block profiles cover them, but they use
// real sockets and files.
//
// It runs a producer and a consumer on each of 128 partitions, with and without idempotence, fetch sessions, ACLs and
// quotas, compression, large batches and replication:
//
//	GOMAXPROCS=64 go -C bench test ./locks -bench . -benchtime 10000x \
//		-mutexprofile mutex.out -blockprofile block.out
//	go tool pprof -top -nodefraction 0 -focus 'sync.*Mutex' -show gregor/internal mutex.out
//
// With more threads than cores, the kernel suspends threads that hold a lock, so shared locks stand out. The times vary
// widely between runs, and do not predict the throughput of a larger machine. The profiles do not show atomic counters.
// To find those, add `-covermode count -coverpkg ./internal/... -coverprofile cover.out`, and read the statements that
// run for every record.
package locks
