package metalog

import (
	"errors"
	"fmt"
	"sync"
)

// ErrCorrupt matches errors about corrupt files of the metadata log.
var ErrCorrupt = errors.New("corrupt metadata log")

// ErrEpochChanged is returned for a proposed batch that reaches the log in another epoch than the one it was proposed
// in.
var ErrEpochChanged = errors.New("the leader epoch has changed")

// A CorruptError describes where a file of the metadata log is corrupt.
type CorruptError struct {
	Path     string
	Position int64 // first invalid byte; -1 if the error concerns the whole file
	Offset   int64 // offset expected at that position; -1 if unknown
	Err      error
}

func corruptFile(path string, err error) *CorruptError {
	return &CorruptError{Path: path, Position: -1, Offset: -1, Err: err}
}

func (e *CorruptError) Error() string {
	if e.Position < 0 {
		return fmt.Sprintf("%s: %v", e.Path, e.Err)
	}
	return fmt.Sprintf("%s: byte %d (offset %d): %v", e.Path, e.Position, e.Offset, e.Err)
}

func (e *CorruptError) Unwrap() error        { return e.Err }
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

// A failure is the first error that made the metadata log unwritable. It lasts until the directory is opened again,
// because the last write may or may not have reached the disk.
type failure struct {
	once sync.Once
	err  error
	done chan struct{} // closed once err is set
}

func newFailure() *failure { return &failure{done: make(chan struct{})} }

func (f *failure) set(err error) {
	f.once.Do(func() {
		f.err = err
		close(f.done)
	})
}

func (f *failure) get() error {
	select {
	case <-f.done:
		return f.err
	default:
		return nil
	}
}
