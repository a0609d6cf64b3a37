// Package discarded stores which uploads in a tier belong to another history than that of its owner: one that a
// rollback or a restore has given up, or that of a clone. Offsets and leader epochs do not show that, because both
// histories use them.
//
// A topic with such uploads has one object, named by its ID, with a line of CRC-32 followed by JSON. It is not
// encrypted, because the segment IDs are also in the keys of the segments. It never causes a deletion.
//
// The list of discarded uploads has three writers:
//
//	written by                                           lists
//	----------                                           -----
//	a claim after a rollback or a replacement            the segments that __remote_log_metadata lacks, unless they
//	                                                       start in a gap before its last segment
//	the owner, about a minute after a clone has started  the same, among the objects from the time of the clone
//	gregor tier restore --take-over                      the intact segments that it leaves out
package discarded
