package discard

// A Reason says why data leaves a log or a disk. The values are stored in notes and shown to users.
type Reason string

// Reasons that allow data to be destroyed.
const (
	Requested   Reason = "requested"   // a user deleted it
	Retention   Reason = "retention"   // a retention or compaction rule expired it
	Uncommitted Reason = "uncommitted" // it is known never to have been committed
	Redundant   Reason = "redundant"   // another copy is known to have it
	Derived     Reason = "derived"     // an index, checkpoint, cache or temporary file, which holds no records of its own
)

// Reasons for which data is set aside.
const (
	Diverged      Reason = "diverged"       // the leader lacks it, and it may have been committed
	Unmatched     Reason = "unmatched"      // the cluster metadata does not explain the directory
	Skipped       Reason = "skipped"        // the same, but the directory keeps its name, because the metadata may be incomplete
	Rebuilt       Reason = "rebuilt"        // the replica is copied from its leader again
	Unsynced      Reason = "unsynced"       // it follows unsynced records that a power loss has taken
	Reassigned    Reason = "reassigned"     // the partition now belongs to other brokers
	TopicDeleted  Reason = "topic-deleted"  // a user deleted its topic while the node was down
	TopicAbsent   Reason = "topic-absent"   // its topic has left the metadata, but the directory may have been put back on purpose
	SourceDeleted Reason = "source-deleted" // the source of its mirror has deleted it, and the delay has not passed
	Unrecorded    Reason = "unrecorded"     // Kafka or an earlier version of gregor renamed the directory, and wrote no note
)

// A Truncation removes records from a follower's log.
type Truncation struct {
	Offset int64 // the new log end offset
	Fully  bool  // remove the records below Offset too
	Lost   bool  // see Note.Lost
	Reason Reason
	Detail string // for the Note, if the records are set aside
}

// SetsAside reports whether data that leaves a log for this reason must be kept. That includes unknown reasons.
func (r Reason) SetsAside() bool {
	switch r {
	case Requested, Retention, Uncommitted, Redundant, Derived:
		return false
	}
	return true
}

// Unserved reports whether data that was set aside for this reason may hold committed records that no user has deleted,
// that a power loss was not allowed to take, and that the cluster does not serve.
func (r Reason) Unserved() bool {
	return r != TopicDeleted && r != TopicAbsent && r != Unrecorded && r != Unsynced && r != SourceDeleted
}
