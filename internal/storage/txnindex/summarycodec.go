package txnindex

import (
	"encoding/binary"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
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

// ParseSummary reads a summary from the start of b and returns the remaining bytes. ok is false if it is malformed.
func ParseSummary(b []byte) (m *Summary, rest []byte, ok bool) {
	d := decoder{b: b}
	m = d.summary()
	return m, d.b, !d.bad
}

// A decoder consumes values from b. Its results are valid only while bad is false.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) number() int64 {
	v, n := binary.Varint(d.b)
	d.b, d.bad = d.b[max(n, 0):], d.bad || n <= 0
	return v
}

func (d *decoder) summary() *Summary {
	n := d.number()
	if n < 0 {
		return nil
	}
	var pages []segment.TxnPage
	for start := int32(0); n > 0 && !d.bad; n-- {
		p := segment.TxnPage{
			Start: start, Count: int32(d.number()), Checksum: uint32(d.number()),
			FirstOffset: d.number(), LastOffset: d.number(), LastStableOffset: d.number(),
		}
		pages, start = append(pages, p), start+p.Count
		d.bad = d.bad || p.Count <= 0 || p.Count > segment.TxnPageEntries || start < 0
	}
	return newSummary(pages, d.txns(), d.txns())
}

func (d *decoder) txns() (list []segment.OpenTxn) {
	for n := d.number(); n > 0 && !d.bad; n-- {
		list = append(list, segment.OpenTxn{ProducerID: d.number(), FirstOffset: d.number()})
	}
	return list
}
