package commitlog

import (
	"encoding/binary"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
)

// AppendTo appends the state in a form that ParseCleanState reads.
func (s *CleanState) AppendTo(b []byte) []byte {
	b = append(b, s.topicID[:]...)
	b = binary.AppendVarint(b, s.end)
	b = append(b, boolByte(s.producers))
	b = binary.AppendVarint(b, s.dirModified)
	b = binary.AppendUvarint(b, uint64(len(s.files)))
	for _, f := range s.files {
		b = append(b, byte(f.kind))
		for _, v := range [...]int64{f.offset, f.size, f.modified} {
			b = binary.AppendVarint(b, v)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(s.epochs)))
	for _, e := range s.epochs {
		b = binary.AppendVarint(b, int64(e.Epoch))
		b = binary.AppendVarint(b, e.StartOffset)
	}
	return b
}

// AppendFindings appends the rest of the state, in a form that ParseFindings reads. The findings are optional, because
// earlier releases do not write them.
func (s *CleanState) AppendFindings(b []byte) []byte {
	b = binary.AppendUvarint(append(b, boolByte(s.epochsVerified)), uint64(len(s.timestamps)))
	for _, timestamp := range s.timestamps {
		b = binary.AppendVarint(b, timestamp)
	}
	return b
}

// ParseFindings reads the findings of s from the start of b and returns the remaining bytes.
func (s *CleanState) ParseFindings(b []byte) ([]byte, error) {
	d := stateDecoder{b: b}
	s.epochsVerified = d.byte() != 0
	s.timestamps = make([]int64, d.count(1))
	for i := range s.timestamps {
		s.timestamps[i] = d.varint()
	}
	if d.bad {
		return nil, errBadCleanState
	}
	return d.b, nil
}

// AppendTxnSummaries appends the transaction summaries, in a form that ParseTxnSummaries reads. Like the findings, they
// are optional.
func (s *CleanState) AppendTxnSummaries(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(s.txns)))
	for _, m := range s.txns {
		b = txnindex.AppendSummary(b, m)
	}
	return b
}

// ParseTxnSummaries reads the transaction summaries of s from the start of b and returns the remaining bytes.
func (s *CleanState) ParseTxnSummaries(b []byte) ([]byte, error) {
	d := stateDecoder{b: b}
	s.txns = make([]*txnindex.Summary, d.count(1))
	ok := !d.bad
	for i := 0; ok && i < len(s.txns); i++ {
		s.txns[i], d.b, ok = txnindex.ParseSummary(d.b)
	}
	if !ok {
		return nil, errBadCleanState
	}
	return d.b, nil
}

func boolByte(v bool) byte {
	if v {
		return 1
	}
	return 0
}

// errBadCleanState is returned for bytes that AppendTo did not produce.
var errBadCleanState = errors.New("corrupt clean shutdown state of a log")

// ParseCleanState reads a state from the start of b and returns the remaining bytes.
func ParseCleanState(b []byte) (*CleanState, []byte, error) {
	d := stateDecoder{b: b}
	s := &CleanState{}
	copy(s.topicID[:], d.take(len(s.topicID)))
	s.end = d.varint()
	s.producers = d.byte() != 0
	s.dirModified = d.varint()
	s.files = make([]fileState, 0, d.count(4))
	for range cap(s.files) {
		f := fileState{kind: fileKind(d.byte()), offset: d.varint(), size: d.varint(), modified: d.varint()}
		d.bad = d.bad || f.kind >= fileKinds || f.offset < 0
		s.files = append(s.files, f)
	}
	s.epochs = make([]checkpoint.EpochEntry, 0, d.count(2))
	for range cap(s.epochs) {
		s.epochs = append(s.epochs, checkpoint.EpochEntry{Epoch: int32(d.varint()), StartOffset: d.varint()})
	}
	if d.bad {
		return nil, nil, errBadCleanState
	}
	return s, d.b, nil
}

// A stateDecoder consumes values from b. Its results are valid only while bad is false.
type stateDecoder struct {
	b   []byte
	bad bool
}

func (d *stateDecoder) take(n int) []byte {
	if d.bad || n > len(d.b) {
		d.bad = true
		return nil
	}
	head := d.b[:n]
	d.b = d.b[n:]
	return head
}

func (d *stateDecoder) byte() byte {
	b := d.take(1)
	if !d.bad {
		return b[0]
	}
	return 0
}

func (d *stateDecoder) varint() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 || d.bad {
		d.bad = true
		return 0
	}
	d.b = d.b[n:]
	return v
}

// count reads a number of elements, each of which takes at least size bytes.
func (d *stateDecoder) count(size int) int {
	v, n := binary.Uvarint(d.b)
	if n <= 0 || d.bad || v > uint64(len(d.b)/size) {
		d.bad = true
		return 0
	}
	d.b = d.b[n:]
	return int(v)
}
