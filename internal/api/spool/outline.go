package spool

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// The first versions of Produce with a feature.
const (
	transactionalVersion = 3
	flexibleVersion      = 9
	topicIDVersion       = 13
)

var errMalformed = errors.New("malformed Produce request")

// Read implements wire.Spooler. Its io.Closer is a *File. It fails only if the request is malformed, incomplete or has too many
// partitions. If the file cannot be written, Load fails instead, so that the client gets a response.
func (s *Spool) Read(version int16, body io.Reader, outline []byte, outlineMax int) ([]byte, io.Closer, error) {
	f := s.newFile()
	o := outliner{in: bufio.NewReader(body), file: f, version: version, flexible: version >= flexibleVersion, out: outline, outMax: outlineMax}
	o.request()
	f.finish()
	if o.err != nil {
		f.Close()
		return nil, nil, o.err
	}
	return o.out, f, nil
}

// An outliner copies a request to its outline. After the first error, it reads nothing more, and all lengths are 0.
type outliner struct {
	in       *bufio.Reader
	file     *File
	version  int16
	flexible bool

	out    []byte
	outMax int
	err    error
}

func (o *outliner) fail(err error) {
	if err == io.EOF {
		err = errMalformed // the frame ends in the middle of a field
	}
	if o.err == nil {
		o.err = err
	}
}

func (o *outliner) request() {
	if o.version >= transactionalVersion {
		o.copyString()
	}
	o.copy(2 + 4) // acks and timeout
	for topics := o.copyArrayLen(); topics > 0 && o.err == nil; topics-- {
		o.topic()
	}
	o.dropTags()
	if o.err != nil {
		return
	}
	if _, err := o.in.ReadByte(); err == nil {
		o.fail(errMalformed)
	} else if err != io.EOF {
		o.fail(err)
	}
}

func (o *outliner) topic() {
	if o.version >= topicIDVersion {
		o.copy(16)
	} else {
		o.copyString()
	}
	for partitions := o.copyArrayLen(); partitions > 0 && o.err == nil; partitions-- {
		o.copy(4) // the index
		o.recordSet()
		o.dropTags()
	}
	o.dropTags()
}

// recordSet replaces a record set with its Stub. A null one counts as empty, as in the handler.
func (o *outliner) recordSet() {
	size := max(o.length(4), 0)
	headSize := min(size, record.HeaderSize)
	o.putLength(headSize+locationSize, 4)
	head := o.copy(headSize)
	if o.err != nil {
		return
	}
	offset, err := o.file.add(head, o.in, size)
	o.fail(err)
	o.out = appendLocation(o.out, offset, size)
}

func (o *outliner) copyString() {
	n := o.length(2)
	o.putLength(n, 2)
	o.copy(max(n, 0))
}

func (o *outliner) copyArrayLen() int {
	n := o.length(4)
	o.putLength(n, 4)
	return n
}

// dropTags skips tagged fields. Produce has none that the broker knows.
func (o *outliner) dropTags() {
	if !o.flexible {
		return
	}
	for tags := o.uvarint(); tags > 0 && o.err == nil; tags-- {
		o.uvarint()
		_, err := o.in.Discard(o.uvarint())
		o.fail(err)
	}
	o.out = append(o.out, 0)
}

// copy appends the next n bytes to the outline, and returns them.
func (o *outliner) copy(n int) []byte {
	if n > o.outMax-len(o.out) {
		o.fail(&wire.LimitError{Limit: wire.LimitRequestBytes, Detail: fmt.Sprintf(
			"the request has more than %d bytes besides its records; send fewer partitions in one request, or raise the limit", o.outMax)})
	}
	if o.err != nil {
		return nil
	}
	start := len(o.out)
	o.out = append(o.out, make([]byte, n)...)
	_, err := io.ReadFull(o.in, o.out[start:])
	o.fail(err)
	return o.out[start:]
}

// length reads the length of a string, of bytes or of an array, which is negative for null. It has width bytes unless it is compact.
func (o *outliner) length(width int) int {
	if o.flexible {
		return o.uvarint() - 1
	}
	b := o.copy(width)
	o.out = o.out[:len(o.out)-len(b)]
	switch {
	case o.err != nil:
		return 0
	case width == 2:
		return int(int16(binary.BigEndian.Uint16(b)))
	}
	return int(int32(binary.BigEndian.Uint32(b)))
}

func (o *outliner) putLength(n, width int) {
	switch {
	case o.flexible:
		o.out = binary.AppendUvarint(o.out, uint64(n+1))
	case width == 2:
		o.out = binary.BigEndian.AppendUint16(o.out, uint16(n))
	default:
		o.out = binary.BigEndian.AppendUint32(o.out, uint32(n))
	}
}

func (o *outliner) uvarint() int {
	if o.err != nil {
		return 0
	}
	n, err := binary.ReadUvarint(o.in)
	if err == nil && n > math.MaxInt32 {
		err = errMalformed
	}
	if err != nil {
		o.fail(err)
		return 0
	}
	return int(n)
}
