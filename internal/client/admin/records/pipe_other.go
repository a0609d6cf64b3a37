//go:build !linux

package records

import (
	"context"
	"io"
)

// growPipe does nothing, because only Linux can resize a pipe.
func growPipe(io.Reader) {}

// isObservablePipe is false, because only Linux tells a writer how much of a pipe is unread.
func isObservablePipe(io.Writer) bool { return false }

func awaitRead(context.Context, io.Writer) error { return nil }
