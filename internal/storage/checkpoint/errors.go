package checkpoint

import (
	"errors"
	"fmt"
)

// ErrCorrupt matches every error that reports invalid file contents, as opposed to an I/O failure.
var ErrCorrupt = errors.New("corrupt checkpoint")

// A CorruptError reports where a checkpoint file is corrupt.
type CorruptError struct {
	Path string
	Line int // 1-based; 0 means the whole file
	Err  error

	repaired bool // only one header byte is corrupt, and all entries were read
}

// HasAllEntries reports whether a read that returned err still returned all entries. That is the case if err is nil, or if only
// one header byte is corrupt and the rest of the file determines its value.
func HasAllEntries(err error) bool {
	corrupt, ok := errors.AsType[*CorruptError](err)
	return err == nil || ok && corrupt.repaired
}

func (e *CorruptError) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %v", e.Path, e.Err)
	}
	return fmt.Sprintf("%s: line %d: %v", e.Path, e.Line, e.Err)
}

func (e *CorruptError) Unwrap() error        { return e.Err }
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }
