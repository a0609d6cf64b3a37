package dump

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/collector"
)

func TestMain(m *testing.M) {
	collector.Relax()
	m.Run()
}
