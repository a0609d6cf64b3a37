//go:build !linux

package wire

// A writer has no state on platforms where gregor does not use sendfile.
type writer struct{}

func (c *Conn) initWriter() {}

func (c *Conn) cork(bool) {}

func (c *Conn) writeMore(b []byte) error {
	_, err := c.stream.Write(b)
	return err
}

func (c *Conn) sendSlice(f *file) error { return c.copySlice(f, 0) }
