// Package overlay implements a copy-on-write vfs.FS. It shows the files of another file system, the base, and keeps all
// changes to itself. On the base it only lists directories, reads attributes, and opens files with O_RDONLY.
//
// Changed and new bytes are kept in pages. The pages are in memory up to a limit, and beyond it in one temporary file.
// Nothing is durable, so the sync methods do nothing.
//
// The overlay remembers the entries of a directory and the size of a file when it first needs them. The base must
// therefore not change while the overlay is in use.
//
// A disk error of the base is reported as a vfs.ValueFault. A broker takes a directory offline after a vfs.DiskFault,
// because its writes may be lost. Nothing is written here, so one unreadable file must not hide the others.
package overlay
