package commitlog

// A Continuation says how the log of a leader that has lost records continues after the end of the tier.
type Continuation struct {
	RemoteState
	Markers   [][]byte // end the transactions that are open at End, whose own markers are lost
	Replaces  int64    // the log end offset for which this was decided
	Redundant bool     // the tier has all local records that are not deleted
}
