package record

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// wrapped reads the messages in a wrapper of format v0 or v1.
type wrapped struct {
	s          *stream // the caller closes it, even if open fails
	maxRecord  int
	count      int
	sequential bool  // the offset fields are 0, 1, 2 ...
	shift      int64 // what to add to the offset field of each message
}

// open checks the framing of the inner messages, determines how their offsets are to be adjusted, and positions w
// before the first message.
func (w *wrapped) open(b Batch, o *readOptions) error {
	m, err := b.parseMessage()
	switch {
	case err != nil:
		return err
	case m.value == nil:
		return invalid("compressed wrapper message at offset %d has no value", b.BaseOffset())
	case b.Codec() == Zstd:
		return &InvalidRecordError{
			Reason: fmt.Sprintf("wrapper of format v%d", b.Magic()),
			Err:    fmt.Errorf("%w: zstd", ErrUnsupportedCompression),
		}
	}
	w.s, w.maxRecord = openStream(payload{m.value, b.Codec(), b.Magic()}, o), o.maxRecord
	lastInner, err := w.scan()
	if err != nil {
		return err
	}
	w.s.rewind()
	if b.Magic() == 0 {
		return nil
	}
	return w.setShift(b.BaseOffset(), lastInner)
}

// scan counts the messages and returns the offset field of the last.
func (w *wrapped) scan() (last int64, err error) {
	for w.sequential = true; w.s.fill(1); w.count++ {
		head, size, err := w.peek()
		if err != nil {
			return 0, err
		}
		last = head.BaseOffset()
		w.sequential = w.sequential && last == int64(w.count)
		at := w.s.position()
		if !w.s.read(int64(size), nil) {
			return 0, w.errFrame(at, ErrShort)
		}
	}
	if err := w.s.failure(); err != nil {
		return 0, err
	}
	if w.count == 0 {
		return 0, invalid("compressed wrapper message is empty")
	}
	return last, nil
}

// setShift computes the shift that makes the inner offsets of a v1 wrapper absolute. They are relative to the first
// message, and the wrapper holds the absolute offset of the last. Some librdkafka releases leave the wrapper's offset
// at 0; the inner offsets are then used unchanged.
func (w *wrapped) setShift(wrapperOffset, lastInner int64) error {
	if wrapperOffset == 0 {
		return nil
	}
	if wrapperOffset < lastInner {
		return invalid("compressed wrapper message at offset %d contains the larger offset %d", wrapperOffset, lastInner)
	}
	w.shift = wrapperOffset - lastInner
	return nil
}

// peek returns the next message and its size without moving past it. Of a message that is too large to hold, head is
// only the beginning, with at least the fields before the key.
func (w *wrapped) peek() (head Batch, size int, err error) {
	s := w.s
	s.fill(minMessage1)
	head, err = First(s.unread())
	size = len(head)
	if err == ErrShort && len(s.unread()) >= minMessage1 {
		size = LogOverhead + int(binary.BigEndian.Uint32(s.unread()[posLength:]))
		if size > heldRecordMax {
			head, err = s.unread(), nil
		} else if s.fill(size) {
			head, err = s.unread()[:size:size], nil
		}
	}
	switch {
	case err != nil:
		return nil, 0, w.errFrame(s.position(), err)
	case !head.isMessage():
		return nil, 0, invalid("compressed wrapper message contains a v2 batch")
	case w.maxRecord > 0 && size-LogOverhead > w.maxRecord:
		return nil, 0, w.errFrame(s.position(), errRecordTooLarge(int64(size-LogOverhead), w.maxRecord))
	}
	return head, size, nil
}

func (w *wrapped) errFrame(position int64, err error) error {
	if failure := w.s.failure(); failure != nil {
		return failure
	}
	return &InvalidRecordError{Reason: fmt.Sprintf("message at byte %d of a wrapper", position), Err: err}
}

// nextWhole returns the next message without validating its contents.
func (w *wrapped) nextWhole() (Field, error) {
	head, size, err := w.peek()
	if err != nil {
		return Field{}, err
	}
	m := Field{size: size, s: w.s, at: w.s.position()}
	if len(head) == size {
		m = heldField(head)
	}
	w.s.mustRead(int64(size), nil)
	return m, nil
}

// next validates the next message and sets the fields of r from it.
func (w *wrapped) next(r *Reader) error {
	head, size, err := w.peek()
	switch {
	case err != nil:
		return err
	case head.Codec() != None:
		return invalid("message at offset %d in a wrapper is itself compressed", head.BaseOffset())
	case head.Magic() != r.b.Magic():
		return invalid("message of format v%d in a wrapper of format v%d", head.Magic(), r.b.Magic())
	}
	r.Offset, r.Timestamp, r.timestampType = head.BaseOffset()+w.shift, head.MaxTimestamp(), head.TimestampType()
	if r.b.TimestampType() == LogAppendTime {
		r.Timestamp, r.timestampType = r.b.MaxTimestamp(), LogAppendTime
	}
	if len(head) < size {
		return w.skim(head, size, r)
	}
	w.s.pos += size
	if err := head.checkCRC(); err != nil {
		return err
	}
	return r.setMessage(head)
}

// skim reads the key and the value of a message that is too large to hold, and verifies its CRC.
func (w *wrapped) skim(head Batch, size int, r *Reader) error {
	s, offset, want := w.s, head.BaseOffset(), head.CRC()
	end, keyAt := s.position()+int64(size), posMessageKey(head.Magic())
	crc := crc32.ChecksumIEEE(head[posMagic:keyAt])
	sum := func(p []byte) { crc = crc32.Update(crc, crc32.IEEETable, p) }
	s.pos += keyAt
	field := func(f *Field) bool {
		if end-s.position() < 4 || !s.fill(4) {
			return false
		}
		length := int64(int32(binary.BigEndian.Uint32(s.unread())))
		s.mustRead(4, sum)
		if length > end-s.position() {
			return false
		}
		*f = Field{size: int(max(length, -1)), s: s, at: s.position()}
		s.mustRead(length, sum)
		return true
	}
	fits := field(&r.Key) && field(&r.Value)
	s.mustRead(end-s.position(), sum)
	if crc != want {
		return &CorruptError{Offset: offset, Reason: fmt.Sprintf("crc %08x, want %08x", crc, want)}
	}
	if !fits {
		return errMessageFields(offset)
	}
	return nil
}
