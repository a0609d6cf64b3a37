// Package backupstate reads and writes the time of a cluster's last complete backup in the metadata log.
package backupstate

import (
	"encoding/json"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

var table = metadata.Table[extension.LastBackup]{
	Resource: metadata.ConfigResource{Type: metadata.ResourceBroker, Name: extension.HistoryIDBroker},
	Prefix:   extension.LastBackupKey,
}

// Last returns the last complete backup, or the zero value if none is known.
func Last(img *metadata.Image) extension.LastBackup {
	if last := table.Get(img, table.Prefix); last != nil {
		return *last
	}
	return extension.LastBackup{}
}

// Record returns the records that store a report, and the last backup after them.
func Record(img *metadata.Image, r extension.BackupReport, now time.Time) ([]metadata.Record, extension.LastBackup) {
	last := Last(img)
	// A backup of some topics must not hide that those of the whole cluster have stopped.
	coversLess := r.Selective && !last.Selective && !last.Time.IsZero()
	// With whole seconds, a client that repeats its report adds at most two records a second.
	next := extension.LastBackup{BackupReport: r, Time: now.UTC().Truncate(time.Second)}
	isKnown := next.Time.Equal(last.Time) && next.Selective == last.Selective
	if coversLess || isKnown {
		return nil, last
	}
	text, _ := json.Marshal(next) // its types cannot fail
	return []metadata.Record{&metadata.ConfigRecord{
		ResourceType: table.Resource.Type,
		ResourceName: table.Resource.Name,
		Name:         table.Prefix,
		Value:        new(string(text)),
	}}, next
}
