package segment

import (
	"flag"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if flag.Lookup("test.bench").Value.String() == "" { // benchmarks measure what runs in production
		invariant.Enable()
	}
	m.Run()
}
