package archive

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

func TestMain(m *testing.M) {
	invariant.Enable()
	m.Run()
}
