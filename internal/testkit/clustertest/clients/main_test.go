package clients

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }
