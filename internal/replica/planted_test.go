package replica

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "a follower joins with deleted records", Changes: [][3]string{
			{"isr.go", "case r.LogStart < v.LogStart && !v.Suspended:", "case false:"},
		}},
		{Name: "deletion skips eligible replicas", Changes: [][3]string{
			{"state.go", "slices.Contains(s.assigned.ELR, id)", "false"},
		}},
		{Name: "deletion does not wait for the metadata", Changes: [][3]string{
			{"state.go", "slices.Contains(s.assigned.ISR, id)", "false"},
		}},
		{Name: "the leader ignores the metadata of its own change", Changes: [][3]string{
			{"state.go", "if s.assigned.PartitionEpoch != p.PartitionEpoch {", "if false {"},
		}},
	}, regexp.MustCompile(`testdata/state/low-watermark:\d+`), "-test.run=TestScripts")
}
