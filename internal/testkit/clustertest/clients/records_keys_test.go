package clients

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func crcPartition(key string, partitions int) int32 {
	return int32(crc32.ChecksumIEEE([]byte(key)) % uint32(partitions))
}

// keyPartitions returns the partitions in which each key of topic t has a value, where "" stands for a tombstone.
func (f *recordsFixture) keyPartitions(value string) map[string][]int32 {
	found := map[string][]int32{}
	o := records.ConsumeOptions{Brokers: f.brokers, Topics: []string{"t"}, To: new(admin.End())}
	f.must(records.Consume(f.Context(), o, func(list []*kgo.Record) error {
		for _, r := range list {
			if string(r.Value) == value {
				found[string(r.Key)] = slices.Sorted(slices.Values(append(found[string(r.Key)], r.Partition)))
			}
		}
		return nil
	}))
	return found
}

func TestProduceKeyToTopicThatWasJustCreated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 3)
		f := &recordsFixture{t, c.Node(1), admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial}}
		_, err := kadm.NewClient(f.client()).CreateTopic(f.Context(), 6, 3, nil, "t")
		f.must(err)
		_, err = f.produce(-1, records.Parser{Key: []byte("k")}, "v")
		f.must(err)
	})
}

func TestProduceFollowsProducersOfKey(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		client := f.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(900))
		_, err := kadm.NewClient(client).CreateTopic(f.Context(), 7, 1, nil, "t")
		f.must(err)
		write := func(key string, partition int32) {
			f.must(client.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Partition: partition, Key: []byte(key), Value: []byte("old")}).FirstErr())
		}
		values, tombstones := map[string][]int32{}, map[string][]int32{}
		for i := range 30 { // librdkafka wrote these while the topic had three partitions
			key := fmt.Sprint("user-", i)
			write(key, crcPartition(key, 3))
			values[key] = []int32{crcPartition(key, 7)}
			tombstones[key] = slices.Compact(slices.Sorted(slices.Values([]int32{crcPartition(key, 3), crcPartition(key, 7)})))
		}
		own := 3 + (crcPartition("own", 7)+1)%4 // by a partitioner of its own
		write("own", own)
		values["own"], values["new"] = []int32{own}, []int32{crcPartition("new", 7)}
		tombstones["own"], tombstones["new"] = values["own"], values["new"]

		var keys []string
		for key := range values {
			keys = append(keys, key)
		}
		_, err = f.produce(-1, records.Parser{KeySeparator: ":"}, strings.Join(keys, ":fixed ")+":fixed")
		f.must(err)
		_, err = f.produce(-1, records.Parser{Tombstones: true}, strings.Join(keys, " "))
		f.must(err)
		for value, want := range map[string]map[string][]int32{"fixed": values, "": tombstones} {
			if got := f.keyPartitions(value); fmt.Sprint(got) != fmt.Sprint(want) {
				f.Errorf("value %q:\ngot  %v\nwant %v", value, got, want)
			}
		}
	}, gregortest.Set("log.cleanup.policy=compact"))
}
