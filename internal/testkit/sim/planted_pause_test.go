package sim

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedInLease(t *testing.T) {
	faults := []planted.Fault{
		{Name: "acknowledgement without a lease", Changes: [][3]string{{"../../api/00_produce.go", "if !p.s.Replicas.Leased() {", "if false {"}}},
	}
	planted.Find(t, faults, regexp.MustCompile(`seed \d+: .* after a pause of [^;\n]*`), "-run=TestSeeds", "-seeds=300")
}
