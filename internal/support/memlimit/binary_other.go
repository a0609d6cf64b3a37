//go:build !linux

package memlimit

// ReleaseBinary has an effect only on Linux.
func ReleaseBinary() {}
