package segment

import "unsafe"

// TxnMemory returns the size of the part of a segment's transaction index that is in memory. It takes no lock.
func TxnMemory(s *Segment) int64 {
	txns := s.txns.Load()
	if txns == nil {
		return 0
	}
	return int64(cap(txns.pages)*int(unsafe.Sizeof(TxnPage{})) + cap(txns.tail)*int(unsafe.Sizeof(AbortedTxn{})))
}
