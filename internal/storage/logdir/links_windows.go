package logdir

import (
	"os"
	"syscall"
)

// hasOneLink reports whether a file of the host is known to have no other hard link.
func hasOneLink(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var details syscall.ByHandleFileInformation
	err = syscall.GetFileInformationByHandle(syscall.Handle(f.Fd()), &details)
	return err == nil && details.NumberOfLinks == 1
}
