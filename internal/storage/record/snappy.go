package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/golang/snappy"
	fastsnappy "github.com/klauspost/compress/snappy"
)

// The xerial framing that Kafka's clients put around Snappy blocks: a header, followed by blocks that are each prefixed
// with an int32 length.
const (
	xerialMagic     = "\x82SNAPPY\x00"
	xerialHeader    = xerialMagic + "\x00\x00\x00\x01\x00\x00\x00\x01" // version, oldest compatible version
	xerialBlockSize = 32 << 10
)

var (
	errXerialHeader = errors.New("snappy: bad header of the xerial framing")
	errXerialBlock  = errors.New("snappy: block length of the xerial framing does not fit")
	errSnappyLength = errors.New("snappy: block declares an impossible decompressed length")
)

// appendXerialBlocks appends src as blocks of the xerial framing.
func appendXerialBlocks(dst, src []byte) []byte {
	for len(src) > 0 {
		block := src[:min(len(src), xerialBlockSize)]
		src = src[len(block):]
		lengthAt := len(dst)
		dst = append(dst, 0, 0, 0, 0)
		room := fastsnappy.MaxEncodedLen(len(block))
		if cap(dst)-len(dst) < room {
			dst = append(make([]byte, 0, 2*cap(dst)+room), dst...)
		}
		n := len(fastsnappy.Encode(dst[len(dst):len(dst)+room], block))
		dst = dst[:len(dst)+n]
		binary.BigEndian.PutUint32(dst[lengthAt:], uint32(n))
	}
	return dst
}

func hasXerialMagic(src []byte) bool { return bytes.HasPrefix(src, []byte(xerialMagic)) }

// decodeSnappy decodes a payload in xerial framing, which Java's clients write, or a raw block, which some others write.
func (s *stream) decodeSnappy() (err error) {
	switch {
	case s.snappy != nil:
		page := s.snappy.nextPage()
		s.extend(copy(s.room(len(page)), page))
		if s.snappy.done() {
			s.endSnappyStream()
		}
	case !s.started && !hasXerialMagic(s.rest):
		block := s.rest
		s.rest = nil
		err = s.decodeSnappyBlock(block)
	default:
		err = s.decodeXerial()
	}
	if err == nil && s.snappy == nil && len(s.rest) == 0 {
		return io.EOF
	}
	return err
}

// decodeXerial decodes the next block or skips a header. The header occurs again where streams were concatenated.
func (s *stream) decodeXerial() error {
	if hasXerialMagic(s.rest) {
		if len(s.rest) < len(xerialHeader) {
			return errXerialHeader
		}
		s.rest = s.rest[len(xerialHeader):]
		return nil
	}
	block, rest, ok := cutField(s.rest)
	if !ok || block == nil {
		return errXerialBlock
	}
	s.rest = rest
	return s.decodeSnappyBlock(block)
}

// decodeSnappyBlock decodes a block, or starts a snappyStream if the block is large.
func (s *stream) decodeSnappyBlock(block []byte) error {
	size, err := snappy.DecodedLen(block)
	switch {
	case err != nil:
		return err
	case size > 22*len(block): // the densest element expands 3 bytes to 64
		return errSnappyLength
	case size > wholeBlockMax:
		return s.beginSnappyStream(block)
	}
	// The fast decoder of klauspost/compress accepts an extension that Kafka's consumers reject, and its strict one takes
	// about 1.5 times as long as this one.
	if _, err := snappy.Decode(s.room(size), block); err != nil {
		return err
	}
	s.extend(size)
	return nil
}

func (s *stream) beginSnappyStream(block []byte) error {
	d, err := newSnappyStream(block, snappyPageBits)
	if err != nil {
		return err
	}
	if limit := s.lease.windowLimit(); d.memory > limit {
		return windowError("snappy block", d.memory, limit)
	}
	s.lease.reserve(d.memory)
	s.snappy = d
	return nil
}

func (s *stream) endSnappyStream() {
	if s.snappy != nil {
		s.lease.unreserve(s.snappy.memory)
		s.snappy = nil
	}
}

// snappyElement parses the n bytes that start an element. The element is a copy of length bytes from offset bytes back,
// or a literal of the next length bytes if offset is 0. If the element is invalid or incomplete, n is 0.
func snappyElement(p []byte) (length, offset int64, n int) {
	var head [5]byte
	copy(head[:], p)
	tag, argument := int64(head[0]), int64(binary.LittleEndian.Uint32(head[1:]))
	length = tag>>2 + 1
	switch tag & 3 {
	case 0:
		n = 1
		if length > 60 {
			n += int(length - 60)
			length = argument&int64(lowBytes(n-1)) + 1
		}
		if int64(n)+length > int64(len(p)) {
			return 0, 0, 0
		}
		return length, 0, n
	case 1:
		length, offset, n = 4+tag>>2&7, tag>>5<<8|argument&0xff, 2
	case 2:
		offset, n = argument&0xffff, 3
	default:
		offset, n = argument, 5
	}
	if offset == 0 || n > len(p) {
		return 0, 0, 0
	}
	return length, offset, n
}

// snappyPageBits makes pages of 32 KiB.
const snappyPageBits = 15

// A snappyStream decodes one block page by page, because the library decodes only whole blocks. The format has no
// window: a copy may refer to any earlier byte, and the encoders of some Go clients use that. A first pass over the
// elements therefore finds the last use of each page, and the stream keeps a page only until then.
type snappyStream struct {
	src            []byte
	length, offset int // what remains of the current element; see snappyElement
	size           int // of the decoded block
	memory         int // the most that the kept pages take at one time

	pageBits int
	pages    []snappyPage
	next     int      // index of the next page to decode
	free     [][]byte // buffers of pages that are no longer used
}

type snappyPage struct {
	data    []byte
	lastUse int32 // index of the last page that copies from this one, or its own index

	// The pages whose last use is this one are a linked list. Both fields hold an index plus one, or 0 at the end.
	firstExpiring, nextExpiring int32
}

// newSnappyStream validates a block whose declared length is plausible.
func newSnappyStream(block []byte, pageBits int) (*snappyStream, error) {
	size, n := binary.Uvarint(block)
	d := &snappyStream{src: block[n:], size: int(size), pageBits: pageBits}
	d.pages = make([]snappyPage, (size+1<<pageBits-1)>>pageBits)
	for p, at := d.src, int64(0); at < int64(size) || len(p) > 0; {
		length, offset, n := snappyElement(p)
		if n == 0 || length > int64(size)-at || offset > at {
			return nil, snappy.ErrCorrupt
		}
		p = p[n:]
		if offset == 0 {
			p = p[length:]
		} else { // a copy has at most 64 bytes, so it reads at most two pages
			last := at + length - 1
			use := int32(last >> pageBits)
			d.pages[(at-offset)>>pageBits].lastUse, d.pages[(last-offset)>>pageBits].lastUse = use, use
		}
		at += length
	}
	kept := 0
	for i := range d.pages {
		page := &d.pages[i]
		user := &d.pages[max(int(page.lastUse), i)]
		page.nextExpiring, user.firstExpiring = user.firstExpiring, int32(i+1)
		kept++
		d.memory = max(d.memory, kept<<pageBits)
		for k := page.firstExpiring; k > 0; k = d.pages[k-1].nextExpiring {
			kept--
		}
	}
	return d, nil
}

func (d *snappyStream) done() bool { return d.next == len(d.pages) }

// nextPage decodes the next page. It is valid until the next call.
func (d *snappyStream) nextPage() []byte {
	var page []byte
	if n := len(d.free) - 1; n >= 0 {
		page, d.free = d.free[n], d.free[:n]
	} else {
		page = make([]byte, 1<<d.pageBits)
	}
	start := d.next << d.pageBits
	page = page[:min(len(page), d.size-start)]
	d.pages[d.next].data = page
	for at := 0; at < len(page); {
		if d.length == 0 {
			length, offset, n := snappyElement(d.src)
			d.length, d.offset, d.src = int(length), int(offset), d.src[n:]
		}
		n := d.decodeElement(page[:min(at+d.length, len(page))], at, start)
		at, d.length = at+n, d.length-n
	}
	for k := d.pages[d.next].firstExpiring; k > 0; k = d.pages[k-1].nextExpiring {
		d.free, d.pages[k-1].data = append(d.free, d.pages[k-1].data), nil
	}
	d.next++
	return page
}

// decodeElement writes some of the current element to page[at:], and returns how much. The page begins at position start.
func (d *snappyStream) decodeElement(page []byte, at, start int) (n int) {
	switch {
	case d.offset == 0:
		n = copy(page[at:], d.src)
		d.src = d.src[n:]
	case d.offset <= at:
		for at+n < len(page) { // a copy that overlaps its own output repeats the pattern
			n += copy(page[at+n:], page[at-d.offset:at+n])
		}
	default:
		from := start + at - d.offset
		n = copy(page[at:], d.pages[from>>d.pageBits].data[from&(1<<d.pageBits-1):])
	}
	return n
}
