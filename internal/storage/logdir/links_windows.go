package logdir

import (
	"io/fs"
	"os"
	"syscall"
)

// mayHaveOtherLinks reports whether a file may have a second hard link. An in-memory file has none. The number of links
// is available only from a handle, which vfs does not expose on Windows.
func mayHaveOtherLinks(path string, info fs.FileInfo) bool {
	if info.Sys() == nil {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return true
	}
	defer f.Close()
	var details syscall.ByHandleFileInformation
	err = syscall.GetFileInformationByHandle(syscall.Handle(f.Fd()), &details)
	return err != nil || details.NumberOfLinks != 1
}
