package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// Three brokers together admit only as many groups as one of them can load.
func TestGroupsFitIntoEveryReplica(t *testing.T) {
	const heap, partitions = 16 << 20, 10
	withHeapLimit(t, heap, "offsets.topic.num.partitions=6", func(c harness.StoreCluster) {
		client := c.FastClient(kgo.ClientID("flood"), kgo.RequestRetries(3))
		defer client.Close()
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: partitions, ReplicationFactor: 3}}
		created, err := create.RequestWith(c.Context(), client)
		c.Must(err)
		commit := func(group string) error {
			r := kmsg.NewPtrOffsetCommitRequest()
			r.Group, r.Topics = group, []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: created.Topics[0].TopicID}}
			for p := range int32(partitions) {
				r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Metadata: new(strings.Repeat("m", 4000))})
			}
			resp, err := r.RequestWith(c.Context(), client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		commitOld := func() {
			t.Helper()
			for began := time.Now(); commit("old") != nil; time.Sleep(time.Second) { // virtual time
				if time.Since(began) > time.Minute {
					t.Fatalf("the existing group cannot commit: %v", commit("old"))
				}
			}
		}
		used := func(nodes ...int) (bytes float64) {
			for _, node := range nodes {
				bytes += c.Metric(node, `gregor_state_bytes{kind="groups"}`)
			}
			return bytes
		}
		commitOld()
		var last error
		for i := range 200 {
			last = commit(fmt.Sprint("cache-", i))
		}
		before := used(1, 2, 3)
		if last != kerr.CoordinatorNotAvailable || before > heap/4 || before < heap/5 {
			t.Fatalf("the groups take %.0f bytes, and the last got %v", before, last)
		}
		commitOld()

		c.Node(1).Kill()
		time.Sleep(time.Minute)
		commitOld()
		c.Want("the memory of the groups after a failover", used(2, 3), before)
	})
}
