package textfile

import (
	"bytes"
	"fmt"
	"hash/crc32"
)

// WithChecksum returns a line with the CRC-32 of a text, followed by that text.
func WithChecksum(text []byte) []byte {
	return fmt.Appendf(nil, "%08x\n%s", crc32.ChecksumIEEE(text), text)
}

// CutChecksum is the inverse of WithChecksum.
func CutChecksum(data []byte) (text []byte, intact bool) {
	_, text, _ = bytes.Cut(data, []byte("\n"))
	return text, bytes.Equal(data, WithChecksum(text))
}
