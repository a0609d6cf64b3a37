// Package locks has the benchmark of lock contention; see docs/internals/concurrency.md. Its brokers run in the test process,
// so that Go's mutex and block profiles cover them, but they use real sockets and files.
package locks
