// Package txnindex tells read_committed readers and the cleaner which transactions of a log are aborted, and which are
// undecided because their marker is lost in a corrupt range. It owns the contents of the .txnindex files (Kafka class
// TransactionIndex) and the file gregor-transactions. The reasons for its rules are in docs/decisions/0008.
//
// # Index entries
//
// An entry has the producer ID, the transaction's first offset, the offset of its abort marker and a last stable
// offset. Package segment has the layout.
//
//   - .txnindex lists only aborted transactions, in the segment of their marker. A segment without any need not have
//     the file.
//   - An entry's last stable offset is the first offset of the oldest other open transaction, or else the offset after
//     the marker. A read of the range [from, to) needs the entries whose marker is at or above `from` and whose first
//     offset is below `to`. Kafka stops searching at an entry whose last stable offset is at or above `to`.
//   - Unlike in Kafka, a copied transactional batch without records starts no transaction, because compaction may have
//     removed its marker. The index entry then starts at the first batch with records. `gregor check` accepts both
//     forms.
//
// # One decision
//
// Resolve is the only function that decides the outcome of a transaction or the first offset of an index entry. It is
// pure. Everything else in the package either gathers its Input or publishes its Result:
//
//	gather (no lock)                  Resolve        publish (append lock)
//	markers and batch headers  -+                +-> .txnindex: aborted transactions
//	corrupt ranges              |                |
//	stored .txnindex entries    +--> Result -----+-> gregor-transactions: outcomes that no marker shows
//	producer snapshots          |                |
//	gregor-transactions        -+                +-> in memory: transactions still open at the segment's end
//
// # Lost markers
//
// A marker has 78 to 96 bytes. If a corrupt range could contain one, these sources give the outcome, strongest first:
//
//	evidence                                                                conclusion
//	--------                                                                ----------
//	the corrupt bytes have a valid checksum once the framing is ignored or  whatever the reconstructed batch says
//	  one bit is flipped back
//	an index entry has its marker in the corrupt range                      aborted
//	the sequence of the producer's next batch leaves room only for its own  it continues
//	  records in the range
//	no record can lie between the range and the producer's next marker      that marker ends it
//	the next marker is a commit, with the epoch after that of the records   committed
//	  (KIP-890)
//	a producer snapshot from after the range has it open                    it continued up to that snapshot
//	the producer has a non-transactional batch, or one with a higher epoch  ended, with an unknown outcome
//	the producer state at the log end has it open                           still open, and holds back the last
//	                                                                          stable offset
//	the index is intact and lists every readable abort but not this one,    committed
//	  and it predates a clean shutdown or the recovery point
//
// A consumer skips the producer's records from an aborted transaction's first offset to its marker. A response
// therefore ends where a marker is lost, and does not list a transaction that ends before its first batch. The index of
// an uploaded segment lists the aborts whose markers are in the gap after it.
//
// # When a segment is scanned
//
// The index of a segment is compared with its batches once, before its first use:
//
//	this process wrote the segment    nothing is read
//	an earlier one left a Summary     the pages of the index are compared with their checksums
//	otherwise                         the batch headers and the markers are read
//	they disagree, or are corrupt     every batch is read, and the index is rebuilt by Resolve
//
// Later segments are consulted only for transactions that are still open at the end of the segment that is read.
// A fetch avoids the scan of a large segment with LookAhead, and leaves it to VerifyWanted (docs/decisions/0008).
// If that is not possible, its ScanPolicy rejects the scan, and a worker repeats the lookup.
//
// # Rules
//
//   - A reader never scans while it holds the log's append lock. It takes the lock to copy a View, and again to
//     publish. If the log was truncated, repaired or compacted in between, it discards the result and scans again.
//   - Results are immutable. Truncation, repair and compaction invalidate them, and the next reader resolves them
//     again.
//   - An outcome that a later startup could not derive again is written to gregor-transactions before any reader sees
//     it, so that readers get the same result after a restart.
//
// Methods that take a View are for the writer, which holds the append lock. Methods that take a Log are for readers,
// which must not hold it.
package txnindex
