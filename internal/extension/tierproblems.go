package extension

import (
	"slices"
	"strings"
)

// The first words of the lines in StorageProblemsTag that report the outcome of remote reads.
const (
	RemoteReadProblem       = "remote reads fail"
	RemoteCorruptionProblem = "remote objects are corrupt or missing"
)

const (
	affectedStart = "; affected partitions: "
	affectedMore  = " and more"
	affectedMax   = 20
)

// AffectedPartitions returns the end of a line in StorageProblemsTag that concerns only some partitions.
func AffectedPartitions(names []string) string {
	if len(names) > affectedMax {
		return AffectedPartitions(names[:affectedMax]) + affectedMore
	}
	return affectedStart + strings.Join(names, ", ")
}

// Affects reports whether a line names a partition as affected, and whether it names all affected partitions.
func Affects(line, partition string) (named, complete bool) {
	i := strings.LastIndex(line, affectedStart)
	if i < 0 {
		return false, false
	}
	names, more := strings.CutSuffix(line[i+len(affectedStart):], affectedMore)
	return slices.Contains(strings.Split(names, ", "), partition), !more
}
