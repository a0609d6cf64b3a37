// Package txnindex tells read_committed readers and the cleaner which transactions of a log are aborted, and which are
// undecided because their marker is lost in a corrupt range. It owns the contents of the .txnindex files (Kafka class
// TransactionIndex) and the file gregor-transactions. The reasons for its rules are in docs/decisions/0008.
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
//   - Results are immutable. Truncation, repair and compaction invalidate them, and the next reader resolves them again.
//   - An outcome that a later startup could not derive again is written to gregor-transactions before any reader sees
//     it, so that readers get the same result after a restart.
//
// Methods that take a View are for the writer, which holds the append lock. Methods that take a Log are for readers,
// which must not hold it.
package txnindex
