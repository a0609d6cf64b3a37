// Package diskspace accounts for disk space as it is written, so that a node with full disks can still start, elect a
// controller, serve reads and delete data.
//
// Two things protect that work. The reserve (gregor.disk.reserve.bytes) is free space that producers may not use. The
// reserve file holds a further quarter of that size, which other programs cannot take. When an operation fails for lack
// of space, the file shrinks and the operation is repeated. Each kind of writer stops at its own limit; see Use.
//
// Appends call Dir.Take, because only the log knows for whom it writes. All other writes are limited by their file
// names, in the file system that Ledger.FS returns.
package diskspace
