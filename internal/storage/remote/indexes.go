package remote

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sort"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
)

// Sizes in Kafka's index files (internal/storage/segment/doc.go).
const (
	offsetEntrySize    = 8
	timeEntrySize      = 12
	txnEntrySize       = 34
	snapshotHeaderSize = 10
	snapshotEntrySize  = 46
)

func int32At(b []byte, position int) int64 {
	return int64(int32(binary.BigEndian.Uint32(b[position:])))
}

func int64At(b []byte, position int) int64 { return int64(binary.BigEndian.Uint64(b[position:])) }

// checkIndex verifies what can be verified without the log: the length, and the order and range of the entries. It
// returns the index without the zeros that follow the entries of a preallocated file.
func checkIndex(seg *Segment, kind IndexKind, b []byte) ([]byte, error) {
	switch {
	case len(b) == 0:
		return nil, nil
	case len(b) > maxIndexSize-sealOverhead:
		return nil, fmt.Errorf("size exceeds the limit of %d bytes", maxIndexSize-sealOverhead)
	case kind == ProducerSnapshot:
		if len(b) < snapshotHeaderSize || crc32c.Checksum(b[6:]) != binary.BigEndian.Uint32(b[2:]) {
			return nil, errors.New("content does not match its checksum")
		}
		return b, nil
	case kind == LeaderEpochs:
		return b, checkEpochs(b)
	}
	size := kind.entrySize()
	if len(b)%size != 0 {
		return nil, fmt.Errorf("%d bytes are not a multiple of the entry size %d", len(b), size)
	}
	var zeros [timeEntrySize]byte
	for kind != TxnIndex && len(b) > 0 && string(b[len(b)-size:]) == string(zeros[:size]) {
		b = b[:len(b)-size]
	}
	lastOffset, lastValue := int64(-1), int64(math.MinInt64) // offsets are relative to seg.Start
	for i := 0; i < len(b); i += size {
		var offset, value int64
		var ok bool
		switch kind {
		case OffsetIndex:
			offset, value = int32At(b, i), int32At(b, i+4)
			ok = offset > lastOffset && value > lastValue && value >= 0 && value < seg.Size
		case TimeIndex:
			offset, value = int32At(b, i+8), int64At(b, i)
			ok = offset >= lastOffset && value >= lastValue
		default:
			first, marker := int64At(b, i+10), int64At(b, i+18)
			offset = marker - seg.Start
			ok = b[i] == 0 && b[i+1] == 0 && offset > lastOffset && first >= 0 && first <= marker
		}
		if !ok || offset < 0 || offset > seg.End-seg.Start {
			return nil, fmt.Errorf("entry %d is out of order or outside the segment", i/size)
		}
		lastOffset, lastValue = offset, value
	}
	return b, nil
}

func checkEpochs(text []byte) error {
	entries, err := checkpoint.ParseEpochs(text)
	if err != nil {
		return fmt.Errorf("%.200s", err)
	}
	for i := 1; i < len(entries); i++ {
		if entries[i].Epoch <= entries[i-1].Epoch || entries[i].StartOffset < entries[i-1].StartOffset {
			return fmt.Errorf("entry %d is out of order", i)
		}
	}
	return nil
}

// narrow limits the error's offsets to those that the offset index allows for the bytes [e.Position, end).
func (e *CorruptError) narrow(seg *Segment, index []byte, end int64) {
	n := len(index) / offsetEntrySize
	firstAt := func(position int64) int {
		return sort.Search(n, func(i int) bool { return int32At(index, i*offsetEntrySize+4) >= position })
	}
	// The last entry at or before the position may belong to an affected batch. The entry before it cannot.
	if i := firstAt(e.Position+1) - 2; i >= 0 {
		e.Start = seg.Start + int32At(index, i*offsetEntrySize) + 1
	}
	if i := firstAt(end); i < n {
		e.End = max(e.Start, seg.Start+int32At(index, i*offsetEntrySize)-1)
	}
}
