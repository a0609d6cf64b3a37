package files

import (
	"encoding/binary"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// ValidCleanState reports whether the contents of gregor-clean-state begin with "GCS1" and the correct CRC-32C of the
// rest.
func ValidCleanState(data []byte) bool {
	return len(data) >= 8 && string(data[:4]) == "GCS1" && crc32c.Checksum(data[8:]) == binary.BigEndian.Uint32(data[4:])
}

// LogSizes returns the sizes of each partition's .log files, by base offset, from a gregor-clean-state with a valid
// checksum. stopped is the modification time of the clean-shutdown marker, and the result is nil if the file was
// written for another marker. If the file is malformed, LogSizes returns the entries before the error.
func LogSizes(data []byte, stopped time.Time) map[topic.Partition]map[int64]int64 {
	if len(data) < 16 || int64(binary.BigEndian.Uint64(data[8:])) != stopped.UnixNano() {
		return nil
	}
	d := stateDecoder{data[16:]}
	sizes := map[topic.Partition]map[int64]int64{}
	for range d.count() {
		name := string(d.take(d.count()))
		p := topic.Partition{Topic: name, Partition: int32(d.uvarint())}
		logs := d.logs()
		if d.b == nil {
			return sizes
		}
		sizes[p] = logs
	}
	return sizes
}

// A stateDecoder consumes values from b, and sets b to nil if it runs out of bytes.
type stateDecoder struct{ b []byte }

// logs decodes the state of a partition and returns the sizes of its .log files. The state consists of the topic ID (16
// bytes), the log end offset, a flag for producers, a timestamp, the files (kind 0 is .log), and the leader epochs.
func (d *stateDecoder) logs() map[int64]int64 {
	logs := map[int64]int64{}
	d.take(16)
	d.varint()
	d.take(1)
	d.varint()
	for range d.count() {
		kind, base, size := d.take(1), d.varint(), d.varint()
		d.varint() // modification time
		if len(kind) == 1 && kind[0] == 0 {
			logs[base] = size
		}
	}
	for range 2 * d.count() {
		d.varint()
	}
	return logs
}

func (d *stateDecoder) take(n int) []byte {
	if n > len(d.b) {
		d.b = nil
		return nil
	}
	head := d.b[:n]
	d.b = d.b[n:]
	return head
}

func (d *stateDecoder) varint() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 {
		d.b = nil
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *stateDecoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.b = nil
		return 0
	}
	d.b = d.b[n:]
	return v
}

// count decodes the length of a list whose elements take at least one byte each.
func (d *stateDecoder) count() int {
	v := d.uvarint()
	if v > uint64(len(d.b)) {
		d.b = nil
		return 0
	}
	return int(v)
}
