package controller

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedUpkeepFaults(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "internal topics keep their replicas", Changes: [][3]string{{"defaultfactor.go", "c.replicas = place.extend(p.Replicas, factor)", ""}}},
		{Name: "transactions keep min.insync.replicas=1", Changes: [][3]string{{"internaltopics.go", "if current >= value ||", "if current > 0 ||"}}},
		{Name: "the cluster stays without min.insync.replicas", Changes: [][3]string{{"defaultminisr.go", "if !needed ||", "if true || !needed ||"}}},
	}, regexp.MustCompile(`--- FAIL: \w+`), "-test.run=^TestInternalTopics|^TestClusterMinISR")
}
