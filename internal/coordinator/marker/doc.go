// Package marker appends transaction markers to the partitions that this broker leads.
//
// A Writer has three callers: the WriteTxnMarkers handler, for coordinators on other brokers; rpc.MarkerSender, for the
// coordinator on this broker; and the Resolver, for transactions that no coordinator will end.
//
// # Unconfirmed transactions
//
// A transaction is unconfirmed (docs/decisions/0024-transaction-coordinator.md#transactions-after-a-power-loss) if it
// was open when its log was loaded, or if the log has lost offsets since it began. Its leader asks all shards of the
// coordinator:
//
//	response                                                        the leader
//	--------                                                        ----------
//	the coordinator has this transaction open, with this partition  releases the producer, without waiting for other
//	                                                                  shards
//	likewise, in PrepareCommit with transaction version 1           writes the COMMIT marker first, because the
//	                                                                  coordinator's would also cover the producer's
//	                                                                  next records
//	the coordinator has loaded this transaction as CompleteCommit   writes the missing COMMIT marker
//	  with transaction version 2, and the partition was shut down
//	  cleanly and has lost no offsets
//	the coordinator has the producer ID in another state or epoch,  writes an ABORT marker with the producer's epoch
//	  or all shards lack it
//	a shard is unavailable, and no other has the producer ID        asks again
//	a shard has skipped corrupt offsets or runs on Kafka or an      lets the producer write, and asks again until it
//	  earlier release, and no other has the producer ID               does or the transaction ends
//
// With transaction version 1, a producer is not told if a leader aborts its part in this way, and can still commit the
// other parts.
//
// The Resolver has one goroutine. While transactions are unconfirmed, it has one more per leader of
// __transaction_state, until the response arrives or for 2 s.
package marker
