// Package search browses, searches and tails the records of a topic over the Kafka protocol.
//
// # Order
//
// Each partition is read in offset order, forwards or backwards. The next record of the result is the next record of
// the partition whose next record has the newest timestamp (the oldest, with Query.Oldest). The lower partition wins a
// tie. The filter applies after this merge, so neither the filter nor the size of a page changes the order.
//
// The same order results from sorting by rank. A record's rank is the latest point in the merge that its partition has
// reached up to that record: the lowest timestamp so far when reading backwards, and the highest when reading
// forwards. A search therefore keeps no unread records in memory. It keeps the matches and one rank per partition,
// always fetches for the partition with the first rank, and returns a match once no partition can precede it.
//
// # Time ranges
//
// A range with a time has the records whose timestamps are in it, wherever they are in the log. Only reading can tell
// whether a record with an earlier timestamp follows the first one at the end time. These late offsets are usually far
// more than those of the range, and rarely match. Unless they are few, a search therefore returns the other offsets
// first, stops with StoppedOrder, and reads the late offsets of all partitions in a second pass, in the same order.
//
// # Transactions
//
// Without Query.ReadCommitted, the transactional records of a result are fetched a second time, in order to mark those
// that are not committed. These fetches do not count against the budget.
//
// # Resources
//
// A search or a tail has its own connections, reads from one broker at a time, and evaluates the filter on the
// caller's goroutine, so it uses at most one core. It holds one fetch response and a small multiple of ResultBytesMax.
package search
