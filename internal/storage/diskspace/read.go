package diskspace

import "github.com/gregor-kafka/gregor/vfs"

// ReadsFrom implements diskqueue.Wrapper.
func (f *countingFile) ReadsFrom() vfs.File { return f.File }
