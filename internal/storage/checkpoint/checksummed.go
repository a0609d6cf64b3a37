package checkpoint

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// appendChecksummed appends a line that ends with the CRC-32C of its text.
func appendChecksummed(b []byte, format string, args ...any) []byte {
	start := len(b)
	b = fmt.Appendf(b, format, args...)
	return fmt.Appendf(b, " %08x\n", crc32c.Checksum(b[start:]))
}

// scanChecksummed verifies the checksum of a line that appendChecksummed wrote, and parses its text.
func scanChecksummed(line []byte, format string, args ...any) error {
	text := line[:max(0, len(line)-len(" 00000000\n"))]
	if !bytes.Equal(line, appendChecksummed(nil, "%s", text)) {
		return errors.New("wrong checksum")
	}
	_, err := fmt.Sscanf(string(text), format, args...)
	return err
}

// writeAt writes into a file, which it creates if necessary, and does not sync it.
func writeAt(fsys vfs.FS, path string, data []byte, position int64) error {
	f, err := fsys.OpenFile(path, os.O_RDWR|os.O_CREATE, filemode.File)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, position)
	return errors.Join(err, f.Close())
}

// Sync makes the lines that were appended to a file durable.
func Sync(fsys vfs.FS, path string) error {
	f, err := fsys.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
