package compaction

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

func TestMain(m *testing.M) {
	invariant.Enable()
	goleak.VerifyTestMain(m)
}
