package extension

// The first words of the lines in StorageProblemsTag that report the outcome of remote reads.
const (
	RemoteReadProblem       = "remote reads fail"
	RemoteCorruptionProblem = "remote objects are corrupt or missing"
)
