package logdir

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/planted"
)

func TestPlantedSync(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "a sync that failed for lack of space is retried", Changes: [][3]string{
			{"../../vfs/fault.go", `op == "sync" || op == "syncdir" && fault == SpaceFault`, `op == "sync" && fault != SpaceFault`},
		}},
	}, regexp.MustCompile(`.*still online`), "-run", "TestFailedSyncOfFullDiskIsNotRetried")
}
