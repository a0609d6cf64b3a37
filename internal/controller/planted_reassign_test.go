package controller

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedReassignmentFaults(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "repeated reassignment forgets its adding replicas", Changes: [][3]string{{"reassign.go", "exclude(a.Replicas, originalReplicas(p))", "exclude(a.Replicas, p.Replicas)"}}},
		{Name: "reassignment waits for a replica that stays", Changes: [][3]string{{"reassign.go", "if len(c.adding) < len(c.removing) {", "if true {"}}},
		{Name: "election does not complete a reassignment", Changes: [][3]string{{"partitionchange.go", "len(after.ISR) == 1 && after.ISR[0] == leader", "false"}}},
	}, regexp.MustCompile(`--- FAIL: \w+`), "-test.run=^TestReassignment")
}
