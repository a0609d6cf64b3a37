package commitlog

import (
	"encoding/binary"
	"errors"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/bytereader"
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
	d := bytereader.New(b)
	s.epochsVerified = d.Byte() != 0
	s.timestamps = make([]int64, d.Count(1))
	for i := range s.timestamps {
		s.timestamps[i] = d.Varint()
	}
	if d.Failed() {
		return nil, errBadCleanState
	}
	return d.Rest(), nil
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
	d := bytereader.New(b)
	s.txns = make([]*txnindex.Summary, d.Count(1))
	for i := range s.txns {
		s.txns[i] = txnindex.ReadSummary(&d)
	}
	if d.Failed() {
		return nil, errBadCleanState
	}
	return d.Rest(), nil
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
	d := bytereader.New(b)
	s := &CleanState{}
	s.topicID = d.UUID()
	s.end = d.Varint()
	s.producers = d.Byte() != 0
	s.dirModified = d.Varint()
	s.files = make([]fileState, 0, d.Count(4))
	for range cap(s.files) {
		f := fileState{kind: fileKind(d.Byte()), offset: d.Varint(), size: d.Varint(), modified: d.Varint()}
		if f.kind >= fileKinds || f.offset < 0 {
			d.Fail()
		}
		s.files = append(s.files, f)
	}
	s.epochs = make([]checkpoint.EpochEntry, 0, d.Count(2))
	for range cap(s.epochs) {
		s.epochs = append(s.epochs, checkpoint.EpochEntry{Epoch: int32(d.Varint()), StartOffset: d.Varint()})
	}
	if d.Failed() {
		return nil, nil, errBadCleanState
	}
	return s, d.Rest(), nil
}
