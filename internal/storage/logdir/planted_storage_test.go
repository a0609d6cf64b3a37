package logdir

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedSync(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "a sync that failed for lack of space is retried", Changes: [][3]string{
			{"../../../vfs/fault.go", `op == "sync" || op == "syncdir" && fault == SpaceFault`, `op == "sync" && fault != SpaceFault`},
		}},
	}, regexp.MustCompile(`.*still online`), "-test.run=TestFailedSyncOfFullDiskIsNotRetried")
}

func TestPlantedLogStarts(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "only Kafka's checkpoint is read", Changes: [][3]string{{"logstarts.go", "read[logStarts][p] = start", "_ = p"}}},
		{Name: "the log start waits for the periodic checkpoint", Changes: [][3]string{{"open.go", "return m.logStartRaised(d, l)", "return nil"}}},
	}, regexp.MustCompile(`.*the logs start at.*`), "-test.run=TestLogStartSurvivesOneCorruptFile|TestDeletedRecordsStayDeletedAfterCrash")
}
