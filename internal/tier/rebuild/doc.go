// Package rebuild is a broker's part of `gregor tier rebuild`, which restores lost remote log metadata from the bucket.
//
// A partition's leader does the work, because its log shows which segments belong to the partition: the topic ID, the
// log start offset, the leader epochs and the local batches must all agree. The package only reads the bucket.
//
// An Agent runs at most four steps at a time, each with up to 64 workers. A step ends 15 seconds after its last poll.
package rebuild
