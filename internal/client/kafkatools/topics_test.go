package kafkatools_test

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
)

func TestTopicLifecycle(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		f.Prints(topics.Main, "@ --create --topic orders --partitions 2 --config retention.ms=1000", "Created topic orders.\n")
		f.Prints(topics.Main, "@ --create --topic orders --if-not-exists", "")
		f.Prints(topics.Main, "@ --create --topic payments", "Created topic payments.\n")
		f.Fails(topics.Main, "@ --create --topic orders", "TopicExistsException")
		f.Fails(topics.Main, "@ --create --topic x --config segment.bytes=1", "Invalid value 1 for configuration segment.bytes: Value must be at least 1048576")
		f.Fails(topics.Main, "@ --create --topic x --replica-assignment 1,1:2", "Partition 1 has different replication factor: [1, 2]")
		f.Fails(topics.Main, "@ --list --partitions 1", `Option "[partitions]" can't be used with option "[list]"`)
		f.Prints(topics.Main, "@ --list", "orders\npayments\n")
		f.Prints(topics.Main, "@ --alter --topic ord.* --partitions 3", "")

		described := f.Succeeds(topics.Main, "@ --describe")
		if !strings.Contains(described, "\tPartitionCount: 3\t") || !strings.Contains(described, "retention.ms=1000") || strings.Count(described, "\n") != 6 {
			f.Errorf("described:\n%s", described)
		}
		for _, limit := range []string{"1", "2", "3"} {
			f.Prints(topics.Main, "@ --describe --partition-size-limit-per-response "+limit, described)
		}
		id := strings.Fields(described)[3]
		if got := f.Succeeds(topics.Main, "@ --describe --topic-id="+id); !strings.Contains(got, id) || !strings.Contains(got, "Elr: N/A") {
			f.Errorf("described by ID:\n%s", got)
		}

		f.Prints(topics.Main, "@ --delete --topic orders", "")
		f.Fails(topics.Main, "@ --delete --topic orders", "Topic 'orders' does not exist as expected")
		f.Prints(topics.Main, "@ --delete --topic orders --if-exists", "")
		f.Prints(topics.Main, "@ --list", "payments\n")
	})
}

func TestUnhealthyPartitions(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.Succeeds(topics.Main, "@ --create --topic a --replica-assignment 1:2,2:3 --config min.insync.replicas=2")
		f.Succeeds(topics.Main, "@ --create --topic b --replica-assignment 3")
		f.Succeeds(topics.Main, "@ --create --topic c --replica-assignment 1 --config min.insync.replicas=2")
		f.Cluster.Node(3).Stop()
		time.Sleep(10 * time.Second)
		reports := func(option string, want ...string) {
			f.Helper()
			got := f.Succeeds(topics.Main, "@ --describe --topic a,b,c "+option)
			for _, line := range want {
				if !strings.Contains(got, line) || strings.Count(got, "\n") != len(want) {
					f.Errorf("%s: got\n%swant %q", option, got, want)
				}
			}
		}
		const healthy, shrunk, offline = "a\tPartition: 0\t", "a\tPartition: 1\tLeader: 2\tReplicas: 2,3\tIsr: 2\t", "b\tPartition: 0\tLeader: none"
		reports("--unavailable-partitions", offline)
		reports("--under-min-isr-partitions", shrunk, offline)
		reports("--at-min-isr-partitions", healthy, "c\tPartition: 0\t") // its only replica is enough (KAFKA-21377)
	})
}
