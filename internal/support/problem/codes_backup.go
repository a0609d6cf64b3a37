package problem

// The problems of backups.
var (
	// The last complete backup is older than `gregor.backup.max.age.ms`, which is 36 hours by default. This is only a
	// notice while that key is not set, because the cluster may have no schedule of backups.
	//
	// By itself: It ends with the next complete backup.
	//
	// What to do: Find out why the [scheduled backup](backup.md#take-nightly-backups) fails, is partial or does not run.
	// For a longer interval, raise the key. If you no longer take backups, set it to 0.
	BackupOverdue = define("backup-overdue", Backup, Warning)
)
