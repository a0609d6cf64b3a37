// Package pagecache gives the operating system hints about the cached pages of a file.
//
// A hint changes neither the contents of a file nor what is durable, so the functions return no errors. They have an
// effect only on Linux, and only on files that have a descriptor. They can wait for the disk, so the caller must not
// hold a lock that a request needs.
package pagecache

// A File is an open file, such as a vfs.File. It must stay open during a call.
type File interface {
	Fd() (fd uintptr, ok bool)
}

// WriteBack starts to write the dirty pages in size bytes at position to the disk, so that a later sync has less to do.
// A size of 0 means up to the end of the file. It waits only while the disk's queue is full. The next sync still reports
// a write that has failed.
func WriteBack(f File, position, size int64) {
	fd, ok := f.Fd()
	if ok {
		writeBack(fd, position, size)
	}
}

// Writing reports whether pages in size bytes at position are on their way to the disk. It returns false if the system cannot
// tell, as Linux before 6.5.
func Writing(f File, position, size int64) bool {
	fd, ok := f.Fd()
	return ok && writing(fd, position, size)
}

// Evict removes the clean pages that lie completely within size bytes at position from the page cache. A size of 0
// means up to the end of the file.
func Evict(f File, position, size int64) {
	fd, ok := f.Fd()
	if ok {
		evict(fd, position, size)
	}
}
