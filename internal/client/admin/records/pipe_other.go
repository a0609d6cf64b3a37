//go:build !linux

package records

import "io"

// growPipe does nothing, because only Linux can resize a pipe.
func growPipe(io.Reader) {}
