package txnindex

import (
	"encoding/binary"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/bytereader"
)

// A Summary is encoded as signed varints. The file that contains it has the checksum.
//
//	number of pages, or -1 and nothing else for nil | each: entries, CRC-32C, first, last and last stable offset |
//	number of open transactions   | each: producer ID, first offset |
//	number of closed transactions | each: producer ID, first offset

// AppendSummary appends m, which may be nil.
func AppendSummary(b []byte, m *Summary) []byte {
	if m == nil {
		return appendNumbers(b, -1)
	}
	b = appendNumbers(b, int64(len(m.pages)))
	for _, p := range m.pages {
		b = appendNumbers(b, int64(p.Count), int64(p.Checksum), p.FirstOffset, p.LastOffset, p.LastStableOffset)
	}
	for _, txns := range [...][]segment.OpenTxn{m.open, m.closed} {
		b = appendNumbers(b, int64(len(txns)))
		for _, t := range txns {
			b = appendNumbers(b, t.ProducerID, t.FirstOffset)
		}
	}
	return b
}

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}

// ReadSummary reads what AppendSummary has appended. The result is valid unless r has failed.
func ReadSummary(r *bytereader.Reader) *Summary {
	n := r.Varint()
	if n < 0 {
		return nil
	}
	var pages []segment.TxnPage
	for start := int32(0); n > 0 && !r.Failed(); n-- {
		p := segment.TxnPage{
			Start: start, Count: int32(r.Varint()), Checksum: uint32(r.Varint()),
			FirstOffset: r.Varint(), LastOffset: r.Varint(), LastStableOffset: r.Varint(),
		}
		pages = append(pages, p)
		start += p.Count
		if p.Count <= 0 || p.Count > segment.TxnPageEntries || start < 0 {
			r.Fail()
		}
	}
	return newSummary(pages, readTxns(r), readTxns(r))
}

func readTxns(r *bytereader.Reader) (list []segment.OpenTxn) {
	for n := r.Varint(); n > 0 && !r.Failed(); n-- {
		list = append(list, segment.OpenTxn{ProducerID: r.Varint(), FirstOffset: r.Varint()})
	}
	return list
}
