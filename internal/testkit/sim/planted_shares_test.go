package sim

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlantedInShareFencing(t *testing.T) {
	fault := planted.Fault{Name: "deposed leader not fenced", Changes: [][3]string{
		{"../../coordinator/sharestate/shard.go", "r.State.LeaderEpoch < e.leaderEpochMax", "false"},
	}}
	planted.Find(t, []planted.Fault{fault}, regexp.MustCompile(`seed \d+: .* had delivered before it was sent`), "-run=TestSeeds", "-seeds=40")
}
