package kafkatools_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/getoffsets"
	"github.com/gregor-kafka/gregor/internal/client/kafkatools/topics"
)

func TestGetOffsets(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		f.Succeeds(topics.Main, "@ --create --topic a --replica-assignment 1:2,2:1,3:1 --config retention.ms=-1")
		f.Succeeds(topics.Main, "@ --create --topic b --replica-assignment 1,3")
		producer, err := kgo.NewClient(kgo.SeedBrokers(f.Cluster.Addrs()...), kgo.Dialer(f.Cluster.Dial), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err != nil {
			f.Fatal(err)
		}
		at := func(millis int64) *kgo.Record {
			return &kgo.Record{Topic: "a", Partition: 2, Timestamp: time.UnixMilli(millis)}
		}
		err = producer.ProduceSync(f.Context(), at(10), at(30), at(20)).FirstErr()
		producer.Close()
		if err != nil {
			f.Fatal(err)
		}
		f.Prints(getoffsets.Main, "@", "a:0:0\na:1:0\na:2:3\nb:0:0\nb:1:0\n")
		f.Prints(getoffsets.Main, "@ --topic a --partitions 2,7 --time earliest", "a:2:0\n")
		f.Prints(getoffsets.Main, "@ --time 11", "a:2:1\n")
		f.Prints(getoffsets.Main, "@ --topic-partitions a:1-,:-1,b:0", "a:0:0\na:1:0\na:2:3\nb:0:0\n")
		f.Fails(getoffsets.Main, "@ --topic c", "Could not match any topic-partitions")
		f.Fails(getoffsets.Main, "@ --topic-partitions a:1-2-3", "Invalid rule specification: a:1-2-3")

		// Partition a-2 gets a new leader while the tool runs. Partition b-1 never does.
		f.Cluster.Node(3).Kill()
		stdout, stderr, code := f.Run(getoffsets.Main, "@")
		if code != 0 || stdout != "a:0:0\na:1:0\na:2:3\nb:0:0\n" || !strings.Contains(stderr, "Skip getting offsets for topic-partition b-1") {
			f.Errorf("exit code %d\n%s%s", code, stdout, stderr)
		}
	})
}
