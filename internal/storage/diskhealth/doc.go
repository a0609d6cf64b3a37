// Package diskhealth detects disks that cannot accept writes although they have not failed: an operation hangs, or
// fails for lack of space. It observes the operations of a vfs.FS, and writes a probe file to detect recovery.
//
// Only an operation that clients wait for makes a disk stalled. A long background operation makes it slow. So do
// syncs that stay slow: the Monitor times those that clients wait for, and takes their median once a second. It adds
// probes while there are no such syncs and the last ones were slow.
//
// The package takes no lock that is held during a file operation, so the state of a hung disk can always be read. A file
// operation counts itself in one of 32 counters of its disk, so partitions rarely share a counter. Package disks has
// the times in which a broker detects each cause.
package diskhealth
