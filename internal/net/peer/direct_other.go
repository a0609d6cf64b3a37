//go:build !linux

package peer

import "net"

// withDirectReads returns nc, because only Linux has direct reads.
func withDirectReads(nc net.Conn) net.Conn { return nc }

func suspendDirectReads(net.Conn) {}
