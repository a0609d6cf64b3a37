// Package diskqueue schedules the file operations on a broker's log directories. It limits how many run at once, and
// starts the write-back of files while they grow.
//
// A goroutine that waits in a system call occupies a thread, and one that waits here does not. The caller's own
// goroutine makes the call. It first tries the slots that its file hashes to, which takes no lock, and uses a lane only
// if those are in use.
//
// Each directory has one lane for each kind of operation. A lane has a few reserved threads, of which a file can use
// only one. Further operations borrow from a pool that all lanes share, with limits for each file, lane and directory.
// A file, a kind of operation or a disk that hangs therefore leaves threads for the others. Waiting files take turns.
//
// A read that starts with BeginRead also waits without a buffer. A request that reads from a descriptor directly must
// call AcquireRead. docs/limits.md#threads has the limits.
//
// The metadata log is exempt, because a fixed number of goroutines for each node use it.
//
// Bursts use the page cache, and large syncs proceed in steps (docs/decisions/0031). While ranges are queued, one
// goroutine per log directory starts the write-back of growing files.
//
// A Permit is taken after any other lock, and before Queue.mu or backlog.mu. It is held for one file operation, never
// while waiting for the network. It needs Queue.mu only if both slots of its file are in use.
package diskqueue
