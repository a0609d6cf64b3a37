package compaction

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/gregor-kafka/gregor/internal/testkit/collector"
)

func TestMain(m *testing.M) {
	collector.Relax()
	goleak.VerifyTestMain(m)
}
