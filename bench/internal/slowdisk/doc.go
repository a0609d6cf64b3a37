// Package slowdisk is a FUSE file system for benchmarks on Linux. It delays reads and syncs, and counts the bytes read.
//
// The initial contents of a file come from an io.ReaderAt, and only written pages are stored, in memory. Terabytes of
// computed files therefore need no space. Unlike hard links, each file has its own page cache and can be appended to.
//
// Writes and directory operations are not delayed, because a real file system completes them in memory. Any number of
// operations can wait at once.
package slowdisk
