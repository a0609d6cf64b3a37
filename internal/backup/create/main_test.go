package create

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/testkit/collector"
)

func TestMain(m *testing.M) {
	invariant.Enable()
	collector.Relax()
	m.Run()
}
