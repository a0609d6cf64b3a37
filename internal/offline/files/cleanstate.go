package files

import (
	"encoding/binary"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
)

// ValidCleanState reports whether the contents of gregor-clean-state begin with "GCS1" and the correct CRC-32C of the
// rest.
func ValidCleanState(data []byte) bool {
	return len(data) >= 8 && string(data[:4]) == "GCS1" && crc32c.Checksum(data[8:]) == binary.BigEndian.Uint32(data[4:])
}
