package mirror

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	planted.Find(t, []planted.Fault{
		{Name: "promotion ignores lag", Changes: [][3]string{{"promote.go", "p.Obstacles = partitionObstacles(&s, before)", ""}}},
		{Name: "stale lag reported", Changes: [][3]string{{"status.go", "return s // the lag is unknown", ""}}},
		{Name: "empty batches expire", Changes: [][3]string{{"expiring.go", "b.Count() > 0", "true"}}},
	}, regexp.MustCompile(`(promote|status|expiring)_test.go:\d+: .*`), "-test.run=TestPromotionObstacles|TestLag|TestExpiring")
}
