package features

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestOverdueBackupIsNoticed(t *testing.T) {
	const metric, key = "gregor_backup_last_complete_timestamp_seconds", "gregor.backup.max.age.ms"
	withFeatures(t, 3, "", func(s *harness.Site) {
		s.Want("the time before the first backup", s.Metric(1, metric), 0)
		s.SetConfig(kmsg.ConfigResourceTypeBroker, "", key, "20000")
		s.WantHealth(1, true, "")
		time.Sleep(20 * time.Second)
		s.WantHealth(1, false, "has had no complete backup")

		for _, node := range s.Nodes {
			time.Sleep(time.Second)
			s.Must(s.Operator(node).ReportBackup(s.Context(), extension.BackupReport{}))
		}
		ended := float64(time.Now().Unix())
		s.Restart(s.Kill)
		s.Await(time.Minute, func() error { return s.Operator(1).ReportBackup(s.Context(), extension.BackupReport{Selective: true}) })
		time.Sleep(21 * time.Second)
		for _, node := range s.Nodes {
			if got := s.Metric(node, metric); got < ended-1 || got > ended {
				s.Errorf("node %d: the last backup ended at %.0f, want %.0f", node, got, ended)
			}
		}
		s.WantHealth(1, false, "more than 20 seconds ago")

		s.Must(s.Operator(2).ReportBackup(s.Context(), extension.BackupReport{}))
		time.Sleep(time.Second)
		s.WantHealth(1, true, "")
		time.Sleep(21 * time.Second)
		s.SetConfig(kmsg.ConfigResourceTypeBroker, "", key, "0")
		s.WantHealth(1, true, "")
	})
}
