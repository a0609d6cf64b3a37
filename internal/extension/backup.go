package extension

import "time"

// How a cluster learns that it has been backed up.
const (
	BackupReportTag = 11_410
	LastBackupKey   = "gregor.backup.last"
)

// A BackupReport says that a complete backup has just ended.
type BackupReport struct {
	Selective bool `json:"selective,omitempty"` // it was taken with --topics
}

// A LastBackup is the latest BackupReport that counts.
type LastBackup struct {
	BackupReport
	Time time.Time `json:"time"` // by the clock of the active controller
}

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: BackupReportTag, Permission: describeCluster,
		Codec:   "request: JSON (`extension.BackupReport`); response: JSON (`extension.LastBackup`)",
		Purpose: "`gregor backup create` reports a complete backup",
	},
	Entry{
		Kind: TaggedField, In: "AssignReplicasToDirs", Number: BackupReportTag, Permission: clusterAction,
		Codec:   "as in DescribeCluster",
		Purpose: "stores " + LastBackupKey,
	},
	Entry{
		Kind: StoredConfig, In: "ConfigRecord of broker " + HistoryIDBroker, Name: LastBackupKey,
		Codec:   "JSON (`extension.LastBackup`)",
		Purpose: "the time of the last complete backup, so that brokers notice when the next one is overdue",
	},
)
