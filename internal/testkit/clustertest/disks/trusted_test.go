package disks

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

// With header-only validation, a faulty producer can store a batch that cannot be decompressed. That batch must cost no
// other record: not in replication, crash recovery, a lookup by time or later compaction.
func TestUnreadableTrustedBatchHarmsNoOther(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const key = "gregor.compressed.validation"
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1, 2, 3)
		set := func(key, value string, want error) {
			t.Helper()
			c.WantCode(key+"="+value, c.AlterConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", key, value), want)
			time.Sleep(time.Second)
		}
		produce := func(garbled bool, want error) {
			t.Helper()
			b := logtest.Values(t, record.BuilderOptions{Codec: record.LZ4}, "value")
			now := uint64(time.Now().UnixMilli())
			binary.BigEndian.PutUint64(b[27:], now)
			binary.BigEndian.PutUint64(b[35:], now)
			if garbled {
				copy(b[record.HeaderSize:], bytes.Repeat([]byte{0xff}, len(b)))
			}
			binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
			code := harness.Request[*kmsg.ProduceResponse](c, 1, 9092, 9, &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b}}},
			}}).Topics[0].Partitions[0].ErrorCode
			if (code == 0) != (want == nil) {
				t.Errorf("got error code %d, want %v", code, want)
			}
			time.Sleep(time.Second)
		}
		produce(true, kerr.InvalidRecord)
		set(key, "header", nil)
		set("cleanup.policy", "compact", kerr.InvalidConfig)
		set("max.decompressed.message.bytes", "1000", kerr.InvalidConfig)
		set("compression.type", "gzip", kerr.InvalidConfig)
		produce(false, nil)
		garbledAt := time.Now().UnixMilli()
		produce(true, nil)
		produce(false, nil)

		for _, id := range c.IDs() {
			c.Node(id).Kill()
		}
		c.Start(1, 2, 3)
		c.AwaitISR(1, "t", 3, time.Minute)
		leader := c.FirstPartition(1, "t").Leader
		lookup := kmsg.NewPtrListOffsetsRequest()
		lookup.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: garbledAt}}}}
		if p := harness.Request[*kmsg.ListOffsetsResponse](c, int(leader), 9092, 7, lookup).Topics[0].Partitions[0]; p.ErrorCode == 0 && p.Offset != 1 {
			t.Errorf("the lookup of the unreadable batch's time has returned offset %d", p.Offset)
		}
		set(key, "records", nil)
		set("cleanup.policy", "compact", nil)
		set("segment.ms", "1000", nil)
		set("max.compaction.lag.ms", "1000", nil)
		time.Sleep(time.Minute)
		c.AwaitISR(1, "t", 3, time.Minute)
		if batches := c.Batches(int(c.FirstPartition(1, "t").Leader), harness.T0); len(batches) == 0 || batches[len(batches)-1].BaseOffset() != 2 {
			t.Errorf("got %d batches, want the last at offset 2", len(batches))
		}
	})
}
