// Package filemode has the permissions of the files and directories that gregor creates.
//
// The rule is that other local users get no access, because they would read records without authentication or ACLs.
// The rule also covers missing parent directories, and new files in a directory that is open to others. The owner's
// group can read, as in Kafka: the container image and Kubernetes' fsGroup rely on that. The umask can remove more
// permissions. Existing files and directories keep theirs.
//
// On Windows, a file ignores its mode and inherits the access control list of its directory.
//
// TestOnlyOnePackageOpensFilesToOthers in internal/testkit/archtest checks that no other package chooses a mode with
// permissions for others.
package filemode

import "io/fs"

// The modes of everything that has no reason for another one.
const (
	File fs.FileMode = 0o640
	Dir  fs.FileMode = 0o750
)

// The exceptions, which other users need by design. They never hold records or secrets.
const (
	// ReadyFile is the mode of the file that announces a node's addresses. Its reader may be outside the node's container.
	ReadyFile fs.FileMode = 0o644
	// Installed is the mode of the scripts that run Kafka's tools, and of their directory. Root installs them for all users.
	Installed fs.FileMode = 0o755
)

const others fs.FileMode = 0o007

// OfCopy returns the mode for a copy of a file that has the given mode.
func OfCopy(original fs.FileMode) fs.FileMode { return original.Perm() &^ others }

// AdmitsOthers reports whether every local user can reach the entries of a directory that has the given mode.
func AdmitsOthers(dir fs.FileMode) bool { return dir&0o001 != 0 }
