package ownership

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedOwnership(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "a node that has caught up does not trust the image", Changes: [][3]string{{"partitions.go", "caughtUp: e.Mode.Shared() && e.CaughtUp", "caughtUp: false"}}},
		{Name: "tiered topics are opened", Changes: [][3]string{{"check.go", "v.checkTiered(&e, may.LocalOnly)", ""}}},
	}, regexp.MustCompile(`cluster_test.go:\d+: .*`), "-test.run=TestDecideInCluster|TestManyChangesDuringAbsence|TestUnsupportedFeatures")
}
