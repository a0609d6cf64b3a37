package kafkatools_test

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/apiversions"
)

func TestAPIVersionsAsHealthCheck(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		if got := f.Succeeds(apiversions.Main, "@"); !strings.Contains(got, " (id: 1 rack: null isFenced: false) -> (\n\tProduce(0): ") {
			f.Errorf("got\n%s", got)
		}
		f.Cluster.Node(1).Kill()
		start := time.Now()
		f.Fails(apiversions.Main, "@", "Request METADATA failed on brokers")
		if took := time.Since(start); took > 6*time.Second {
			f.Errorf("a dead broker was reported after %v of virtual time", took)
		}
	})
}
