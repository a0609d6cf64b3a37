package commitlog

// TxnMemory estimates the bytes that describe the log's transactions. It takes no lock.
func (l *Log) TxnMemory() int64 { return l.txns.Memory(l.offsets.Load().segments) }
