package kafkatools_test

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/cluster"
)

func TestCluster(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		count := func(line, text string, want int) {
			if out := f.Succeeds(cluster.Main, line); strings.Count(out, text) != want {
				f.Errorf("%s: want %q %d times in\n%s", line, text, want, out)
			}
		}
		count("cluster-id @", "Cluster ID: ", 1)
		count("api-versions @", "\tMetadata(3): ", 3)
		f.Cluster.Node(3).Stop()
		count("list-endpoints @", " unfenced ", 2)
		count("list-endpoints @ --include-fenced-brokers", " fenced ", 1)
		f.Prints(cluster.Main, "unregister @ --id 3", "Broker 3 is no longer registered.\n")
		count("list-endpoints @ --include-fenced-brokers", " fenced ", 0)
		f.Fails(cluster.Main, "unregister @ --id 3", "BrokerIdNotRegisteredException")
	})
}
