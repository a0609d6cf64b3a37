//go:build !linux

package wire

// ClientGone is implemented only for Linux.
func (r *Request) ClientGone() bool { return false }
