package txnindex

import (
	"unsafe"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// Memory estimates the bytes that describe the transactions of a log's segments. It takes no lock.
func (x *Index) Memory(segments []*segment.Segment) (bytes int64) {
	for _, s := range segments {
		bytes += segment.TxnMemory(s)
	}
	results := x.results.Load()
	if results == nil {
		return bytes
	}
	for _, r := range *results {
		txns := cap(r.open) + cap(r.ended) + cap(r.closed)
		bytes += int64(unsafe.Sizeof(result{})) + int64(txns)*int64(unsafe.Sizeof(segment.OpenTxn{}))
	}
	return bytes
}
