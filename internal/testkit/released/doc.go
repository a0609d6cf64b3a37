// Package released tests that everything an earlier release stored opens whole in the current code.
//
// The program in the folder generate runs a released binary, fills it with Client.Write, records Client.Observe, and
// then ends it. The tests start the current code on those files, and require the same result from Observe. They run in
// virtual time that begins a minute after the files were written, so no record, offset, token or transaction expires.
//
// # Files of a set
//
// golden.ReleasedSets lists the sets. Each is an archive in internal/testkit/golden/sets with these entries:
//
//	nodeN.properties    the configuration of node N, with relative paths
//	nodeN/a, nodeN/b    its log directories
//	served.txt          the result of Observe, one fact per line
//	written.txt         the time at which the nodes had ended
//	tier                the tier and its backup (from format 3 on, like the entries below)
//	tier.key, tier.pub  a key pair that was generated for this set and protects nothing else
//	profiles            a directory of profiles, in which WorkDir replaces the generator's directory
//	profiles.json       what "gregor profiles list --json" printed
//	node9               the source of the mirrors, with node9.properties (from format 4 on, like the entries below)
//	backups             a complete backup and an incremental, partial one
//	backups.json        what "gregor backup list --json" printed
//
// From format 5 on, a set also has open holds, an accepted loss (AcceptedTopic), the gaps of a power loss (GapTopic), and a
// mirror that waits for its delay. A rolled back set has only the holds of its rollback, and no profiles, mirrors or backups.
//
// # Adding a release
//
// Add its sets to golden.ReleasedSets, extend Write and Observe under a new format number, and run these commands in
// the root of the repository:
//
//	mkdir ../old && git archive COMMIT | tar -x -C ../old && go build -C ../old ./cmd/gregor
//	go run ./internal/testkit/released/generate COMMIT ../old/gregor
//
// A change to the lines that Observe returns for an existing format requires the same for that format's release.
package released

// WorkDir stands for the directory that a set was unpacked to, in files that hold absolute paths.
const WorkDir = "/WORKDIR"
