// Package faultdir injects faults into log directories and checks how a broker handles them. For each fault, it starts
// a broker on an in-memory copy of the directories, and compares what clients read with a baseline that was read
// without the fault. Only tests run it; see "make faults".
//
// # Faults
//
// A Tree is a snapshot of log directories, and a Fault changes one of its files. The file can have a bit flipped, be
// truncated, partly zeroed, deleted, emptied, appended to itself, copied to another name, swapped with another file of
// its kind, or replaced with an earlier version. Whole segments can also vanish with all their files. A Sweep chooses
// faults from a seed. Fault.String and ParseFault convert a fault to and from text, so that a run can be repeated.
//
// # Rules
//
// A Scope is the acceptable effect of a fault: the loss of the batches whose bytes have changed, and of information
// that only the changed file held. A log whose end is no longer known may skip whole margins of offsets. Everything else
// must be unchanged. These are violations:
//
//   - a record that differs from what was written, or is at an offset that had none
//   - an aborted record, or one of an open transaction, delivered to a read_committed consumer
//   - a log end offset below the old one, or a new record at a used offset
//   - a lost record outside the Scope, or a partition that cannot be read or written
//   - a startup, a read or a shutdown that hangs
//   - a failed startup, unless the fault is in the node's identity or metadata files and the error names the file
//   - a different response to ListOffsets, OffsetForLeaderEpoch or OffsetFetch
//   - any difference that a client notices but "gregor check" does not report
//   - vanished segments that the broker does not report
//   - a different reading after a restart, following either a clean shutdown or a kill
//
// With several simultaneous faults, only wrong or aborted records, hangs and broker failures count.
package faultdir
