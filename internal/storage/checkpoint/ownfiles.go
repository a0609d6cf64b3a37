package checkpoint

import "strings"

// The names of gregor's own files, which Kafka ignores. OwnFiles describes them.
const (
	AppliedMetadata   = "gregor-applied-metadata"
	CleanState        = "gregor-clean-state"
	CleanerCopy       = "gregor-cleaner-offsets"
	Committed         = "gregor-committed"
	ConsoleSignIns    = "gregor-console-sign-ins"
	CopyMarker        = "gregor-copy"
	DeletedNoteFile   = "gregor-deleted"
	DiskProbe         = "gregor-disk-probe"
	Diverged          = "gregor-diverged"
	Journal           = "gregor-journal"
	LastKnown         = "gregor-last-known"
	LeftAlone         = "gregor-left-alone"
	LogStarts         = "gregor-log-starts"
	Losses            = "gregor-losses"
	RecoveryOrder     = "gregor-recovery"
	RemoteLogSnapshot = "gregor-remote-log-metadata"
	Reserve           = "gregor-reserve"
	Restore           = "gregor-restore"
	Scrub             = "gregor-scrub"
	SeenCluster       = "gregor-seen-cluster"
	SetAsideNote      = "gregor-set-aside"
	Socket            = "gregor.sock"
	StoppedReplicas   = "gregor-stopped-replicas"
	AddingReplicas    = "gregor-adding-replicas"
	TierUsed          = "gregor-tier"
	TookOver          = "gregor-took-over"
	TransactionsFile  = "gregor-transactions"
	Truncations       = "gregor-truncations"
	TxnSummaries      = "gregor-txn-summaries"

	// These stand for all files with an extension.
	AsideFiles = "*.aside"
	SpoolFiles = "*.spool"
)

// A Place is the kind of directory that holds a file.
type Place string

const (
	InLogDir      Place = "log directory"
	InMetadataDir Place = "metadata.log.dir"
	InMetadataLog Place = "metadata log"
	InPartition   Place = "partition"
	InSetAside    Place = "-stray directory"
	InDeleted     Place = "-delete directory"
)

// A Role says what the loss of a file means.
type Role string

const (
	State     Role = "state"     // nothing else has its contents
	Cache     Role = "cache"     // its loss only causes work
	Safeguard Role = "safeguard" // its loss loses no data, but a segment that is missing too can then go unnoticed
	Temporary Role = "temporary" // it has a meaning only to the process that created it
)

// A Form says how a file can be shown.
type Form int

const (
	Text   Form = iota
	Binary      // only its size is shown
	Secret      // text that can include credentials
)

// An OwnFile describes a file that gregor adds to Kafka's directories.
type OwnFile struct {
	Name     string
	Place    Place
	Role     Role
	Form     Form
	Contents string
}

// OwnFiles lists gregor's own files for gregor check, gregor dump and internal/storage/checkpoint/ownfiles.md.
var OwnFiles = []OwnFile{
	{AddingReplicas, InLogDir, Cache, Text, "the compacted replicas that a reassignment is adding, each with the leader epoch in which its copy may continue after a restart"},
	{AppliedMetadata, InLogDir, State, Text, "a CRC-32 and JSON: the metadata position, next producer ID and retention settings that the directory was last used with"},
	{CleanState, InLogDir, Safeguard, Binary, "the segments and the state of each log at the last clean shutdown; the state is used only if file sizes and modification times still match; while the broker runs, the topics that are not durable, and whether the leader epochs show where the logs start"},
	{CleanerCopy, InLogDir, Cache, Text, "a copy of cleaner-offset-checkpoint; the lower entry applies, so a corrupt file only causes repeated work"},
	{ConsoleSignIns, InLogDir, Cache, Binary, "hashes of the cookies that stay signed in to the console; only with --dev, in the first directory, with mode 0600"},
	{DiskProbe, InLogDir, Temporary, Binary, "test data; exists briefly while the disk is full or stalled"},
	{Journal, InLogDir, State, Binary, "a copy of the latest small appends, until their segments are synced; a clean shutdown empties it"},
	{LeftAlone, InLogDir, State, Text, "the partitions that are skipped"},
	{LogStarts, InLogDir, State, Text, "the log start offsets again, with topic IDs and checksums"},
	{Scrub, InLogDir, Cache, Text, "JSON and a CRC-32C: when the last scrub ended, where an unfinished one continues, and the known corrupt offsets"},
	{Reserve, InLogDir, Cache, Binary, "no data; holds disk space for elections and deletions on a full disk; also in metadata.log.dir"},
	{Socket, InLogDir, Temporary, Binary, "the Unix socket for HTTP requests, in the first directory only"},
	{SpoolFiles, InLogDir, Temporary, Binary, "the records of a Produce request that is too large for memory; the name is removed as soon as the file is open"},
	{StoppedReplicas, InLogDir, State, Text, "the replicas that a rollback of the metadata has stopped, each with its last leader epoch"},
	{Truncations, InLogDir, State, Text, "upper limits for checkpoint entries; exists for a few seconds while many logs are truncated"},

	{Diverged, InMetadataDir, State, Text, "why the node has stopped; the next startup removes it and waits for a recovery"},
	{LastKnown, InMetadataDir, Cache, Text, "JSON: the last answers of DNS, the identity provider and the object store, with which the node starts while they fail"},
	{RecoveryOrder, InMetadataDir, State, Secret, "JSON: the snapshot with which the next startup replaces the metadata log"},
	{RemoteLogSnapshot, InMetadataDir, Cache, Binary, "a snapshot of the replayed remote log metadata; used only if it matches the topic"},
	{Restore, InMetadataDir, State, Text, "JSON: whether the restore that wrote the directory has completed, and its tiers"},
	{SeenCluster, InMetadataDir, State, Text, "JSON: the controller whose metadata keeps this one from leading; removed once this node has followed a leader"},
	{TierUsed, InMetadataDir, State, Text, "JSON: the history ID and generation under which the broker has used a tier, so that it rejects an empty place; the field rival is true from when it finds another history in the tier until it is an owner again"},
	{TookOver, InMetadataDir, State, Text, "empty; keeps --take-over-as-only-voter from taking effect again, until a startup without the flag"},

	{Committed, InMetadataLog, State, Binary, "the epoch, offset and epoch checksum up to which the metadata log is known to be committed, and a CRC-32"},

	{AsideFiles, InPartition, State, Binary, "bytes that are no longer part of the log, kept for inspection"},
	{CopyMarker, InPartition, State, Text, "empty; marks the copy during the final swap of a move between log directories"},
	{Losses, InPartition, State, Text, "the offsets whose records are missing"},
	{TransactionsFile, InPartition, State, Text, "the outcomes of transactions whose marker is lost"},
	{TxnSummaries, InPartition, Safeguard, Binary, "the offsets, size and modification time of each sealed segment; also the checksums of its verified transaction index and its open transactions, which are used only if the segment still matches"},

	{SetAsideNote, InSetAside, State, Text, "JSON: what the directory holds, and why it was set aside"},
	{DeletedNoteFile, InDeleted, State, Text, "JSON and a CRC-32C: the offsets of a deleted topic's log, which is kept for an undelete"},
}

// OwnFileNamed returns the entry of OwnFiles for the base name of a file.
func OwnFileNamed(name string) (OwnFile, bool) {
	for _, f := range OwnFiles {
		extension, isPattern := strings.CutPrefix(f.Name, "*")
		if f.Name == name || isPattern && strings.HasSuffix(name, extension) {
			return f, true
		}
	}
	return OwnFile{}, false
}
