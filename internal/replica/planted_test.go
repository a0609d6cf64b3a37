package replica

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "a follower joins with deleted records", Changes: [][3]string{{"isr.go", " || r.LogStart < v.LogStart && !v.Suspended", ""}}},
		{Name: "deletion skips eligible replicas", Changes: [][3]string{{"state.go", " || slices.Contains(s.assigned.ELR, id)", ""}}},
		{Name: "deletion does not wait for the metadata", Changes: [][3]string{{"state.go", " || slices.Contains(s.assigned.ISR, id)", ""}}},
		{Name: "the leader ignores the metadata of its own change", Changes: [][3]string{{"state.go", "s.assigned.PartitionEpoch == p.PartitionEpoch && ", ""}}},
	}, regexp.MustCompile(`testdata/state/low-watermark:\d+`), "-test.run=TestScripts")
}
