//go:build !linux || !(amd64 || arm64) || race

package wire

// A shortWriter has no state where short writes need no special system call.
type shortWriter struct{}

// writeAll writes all of b to the client.
func (*shortWriter) writeAll(c *Conn, b []byte) error {
	_, err := c.stream.Write(b)
	return err
}
