package problems

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/backupstate"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func TestOverdueBackupWithoutTheKey(t *testing.T) {
	const day = 24 * time.Hour
	now, img := time.Now(), metadata.NewImage("")
	if list := Backup(img, config.Default(), now, 100*day); list != nil {
		t.Errorf("a cluster that takes no backups has %v", list)
	}
	for _, selective := range []bool{true, true, false} {
		records, _ := backupstate.Record(img, extension.BackupReport{Selective: selective}, now)
		var err error
		if img, _, err = img.Apply(records, img.Offset+1, 1); err != nil {
			t.Fatal(err)
		}
		if list := Backup(img, config.Default(), now.Add(day+time.Hour), 0); list != nil {
			t.Errorf("a late nightly backup causes %v", list)
		}
		now = now.Add(2 * day)
		if list := Backup(img, config.Default(), now, 0); len(list) != 1 || list[0].Severity != problem.Notice {
			t.Errorf("a missed nightly backup causes %v, want a notice", list)
		}
	}
}
