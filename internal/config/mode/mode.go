// Package mode names the part that a node plays in the metadata quorum.
//
// The mode is chosen once, at startup. The configuration selects Standalone, Voter or Observer. Opening the metadata
// log narrows Voter to OnlyVoter if no other node has a vote. Code that behaves differently on a single node, a
// controller and a broker tests the Mode, and not whether some component is nil.
package mode

// A Mode is the part that a node plays in the metadata quorum.
type Mode int

const (
	// Standalone is a single node. It is the only voter and has no controller listener, so no other node can join.
	Standalone Mode = iota

	// OnlyVoter is a controller that was the only voter at startup. Other nodes can join it.
	OnlyVoter

	// Voter is a controller that shares the quorum with other voters. It has a vote or can be given one.
	Voter

	// Observer is a broker that replicates the metadata log from the voters and has no vote.
	Observer
)

// Clustered reports whether the node can have other nodes in its cluster.
func (m Mode) Clustered() bool { return m != Standalone }

// Controller reports whether the node serves other nodes on a controller listener.
func (m Mode) Controller() bool { return m == OnlyVoter || m == Voter }

// Shared reports whether other nodes decide what is committed. At startup, such a node may lack committed metadata, and
// the end of its log may be uncommitted. In the other modes the local log is complete and authoritative.
func (m Mode) Shared() bool { return m == Voter || m == Observer }
