package golden

import "time"

// ReleasedTierSet holds the directories data and tier of node 1, which gregor's release 0bcc617a wrote and shut down cleanly.
// Topic t has unlimited retention, and the values a and b in two segments that are only in the tier. Group g is at offset 1.
const ReleasedTierSet = "gregor-0bcc617a-tiered"

// ReleasedTierTime returns a time shortly after ReleasedTierSet was written.
func ReleasedTierTime() time.Time { return time.Date(2026, time.December, 28, 6, 0, 0, 0, time.UTC) }

// A ReleasedSet holds what a released binary of gregor stored, and what that binary served before it ended. Package
// released describes the files, and has the program that writes them.
type ReleasedSet struct {
	Commit string
	// Format is 1 for a release with one node, 2 for one with clusters, transactions and users, 3 for one with tiers,
	// share groups, streams groups and profiles, and 4 for one with schemas, mirrors, backups and undelete. 5 stands for
	// the extension of data format 4 by holds, gaps and the delays of mirrors.
	Format int
	Nodes  int

	Killed        bool // all nodes ended with kill -9 instead of a clean shutdown
	DynamicVoters bool // the cluster formed with controller.quorum.bootstrap.servers
	Encrypted     bool // the tier is encrypted and compressed, and the backups are encrypted
	RolledBack    bool // the node has only a few topics, and an earlier copy has replaced its metadata log
}

// Name returns the name of the set for Unpack.
func (s ReleasedSet) Name() string {
	nodes, end := "node", "clean"
	if s.Nodes > 1 {
		nodes = "cluster"
	}
	if s.Killed {
		end = "killed"
	}
	if s.RolledBack {
		end = "rolled-back"
	}
	return "gregor-" + s.Commit + "-" + nodes + "-" + end
}

// ReleasedSets lists the sets of all released formats. Never remove one, because every later release must open them.
func ReleasedSets() []ReleasedSet {
	return []ReleasedSet{
		{Commit: "e4819d6", Format: 1, Nodes: 1},
		{Commit: "e4819d6", Format: 1, Nodes: 1, Killed: true},
		{Commit: "83f9575", Format: 2, Nodes: 1},
		{Commit: "83f9575", Format: 2, Nodes: 1, Killed: true},
		{Commit: "83f9575", Format: 2, Nodes: 3},
		{Commit: "83f9575", Format: 2, Nodes: 3, Killed: true, DynamicVoters: true},
		{Commit: "0bcc617a", Format: 3, Nodes: 1, Encrypted: true},
		{Commit: "0bcc617a", Format: 3, Nodes: 1, Killed: true},
		{Commit: "0bcc617a", Format: 3, Nodes: 3, DynamicVoters: true},
		{Commit: "0bcc617a", Format: 3, Nodes: 3, Killed: true, Encrypted: true},
		{Commit: "2044bd9f", Format: 4, Nodes: 1},
		{Commit: "2044bd9f", Format: 4, Nodes: 1, Killed: true, Encrypted: true},
		{Commit: "2044bd9f", Format: 4, Nodes: 3, Encrypted: true},
		{Commit: "2044bd9f", Format: 4, Nodes: 3, Killed: true, DynamicVoters: true},
		{Commit: "e4819d6", Format: 1, Nodes: 1, RolledBack: true},
		{Commit: "83f9575", Format: 2, Nodes: 1, RolledBack: true},
		{Commit: "0bcc617a", Format: 3, Nodes: 1, RolledBack: true},
		{Commit: "2044bd9f", Format: 4, Nodes: 1, RolledBack: true},
		{Commit: "fae5f485", Format: 5, Nodes: 1, Encrypted: true},
		{Commit: "fae5f485", Format: 5, Nodes: 1, Killed: true},
		{Commit: "fae5f485", Format: 5, Nodes: 3, Encrypted: true},
		{Commit: "fae5f485", Format: 5, Nodes: 3, Killed: true, DynamicVoters: true},
		{Commit: "fae5f485", Format: 5, Nodes: 1, RolledBack: true},
		{Commit: "e630c084", Format: 5, Nodes: 1, Encrypted: true},
		{Commit: "e630c084", Format: 5, Nodes: 1, Killed: true},
		{Commit: "e630c084", Format: 5, Nodes: 3, Killed: true, DynamicVoters: true},
	}
}
