package replication

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const producersMetric = `gregor_state_bytes{kind="producers"}`

// writeOnce writes one record with each of 100 producers from an ID on to topic t, which has the leader 1. It returns the
// first error.
func writeOnce(c *harness.TestCluster, client *kgo.Client, first int64, at time.Time) (code int16, message *string) {
	topicID := c.Topic(1, "t").TopicID
	for id := first; id < first+100; id++ {
		builder := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: id}})
		c.Must(builder.Append(record.Record{Timestamp: at.UnixMilli()}))
		req := kmsg.NewPtrProduceRequest()
		req.Topics = []kmsg.ProduceRequestTopic{{
			Topic: "t", TopicID: topicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: builder.Build()}},
		}}
		resp, err := req.RequestWith(c.Context(), client.Broker(1))
		c.Must(err)
		if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 {
			return p.ErrorCode, p.ErrorMessage
		}
	}
	return 0, nil
}

func TestThrowawayProducers(t *testing.T) {
	withHeapLimit(t, 2<<20, harness.PeriodicTasks(), func(s harness.StoreCluster) {
		c := s.TestCluster
		c.CreateTopic("t", 1, 2)
		existing := c.Client(kgo.DefaultProduceTopic("t"))
		defer existing.Close()
		write := func() { c.Must(existing.ProduceSync(c.Context(), kgo.StringRecord("v")).FirstErr()) }
		write()
		raw := c.Client(kgo.ClientID("page"))
		defer raw.Close()
		id, old := int64(1_000_000), time.Now().Add(-48*time.Hour)
		code, message := writeOnce(c, raw, id, old)
		for ; code == 0 && id < 1_010_000; code, message = writeOnce(c, raw, id, old) {
			id += 100
		}
		c.WantCode("a new producer", code, kerr.NotEnoughReplicas)
		c.Want("the message names the limit", message != nil && strings.Contains(*message, "kind producers"), true)
		c.AwaitBody(1, "/health", "page")
		write()
		full := c.Metric(1, producersMetric)
		c.Want("the memory of the follower", c.Metric(2, producersMetric), full)

		c.Must(c.Reassign(1, "t", []int32{1, 2, 3}))
		c.AwaitISR(1, "t", 3, time.Minute)
		if got := c.Metric(3, producersMetric); got > 0.6*full {
			c.Errorf("a new replica has %.0f of %.0f bytes for producers with expired timestamps", got, full)
		}

		time.Sleep(producer.IdleTime + time.Minute)
		code, _ = writeOnce(c, raw, id+100, time.Now())
		c.WantCode("a new producer once the others are idle", code, nil)
		write() // it was the oldest
		_, health := c.Get(1, "/health")
		c.Want("health warns", strings.Contains(health, "producer IDs"), false)
	})
}
