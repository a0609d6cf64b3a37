package broker

import (
	"encoding/binary"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// smallHeap is the heap limit in a container of 64 MiB. Requests above 4 MiB are spooled.
const smallHeap = 44 << 20

func startWithHeap(t *testing.T, disk *vfs.Mem, heap int64, set ...string) *memEnv {
	t.Helper()
	w := &memEnv{disk: disk}
	w.clients = w.network.AddHost("clients")
	c, _, err := config.Parse(nil, "", append([]string{"log.dirs=/data", "listeners=PLAINTEXT://broker:9092"}, set...))
	if err != nil {
		t.Fatal(err)
	}
	env := Env{FS: disk, Network: w.network.AddHost("broker"), Memory: func() int64 { return heap }}
	w.Broker, err = Start(t.Context(), Options{Config: c, Logger: slog.New(slog.DiscardHandler), Env: env})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stop(t, w.Broker)
		record.SetDecompressionMemory(record.DefaultDecompressionMemory)
	})
	return w
}

func (w *memEnv) dial(t *testing.T) *wireClient {
	t.Helper()
	c, err := w.clients.Dial(t.Context(), "tcp", "broker:9092")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &wireClient{t: t, c: c}
}

func (c *wireClient) create(name string, partitions int32, configs ...string) kmsg.CreateTopicsResponseTopic {
	c.t.Helper()
	created := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		created.Configs = append(created.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	return call[*kmsg.CreateTopicsResponse](c, 7, &kmsg.CreateTopicsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{created}}).Topics[0]
}

func batchOfSize(t *testing.T, size int) []byte {
	b := record.NewBuilder(record.BuilderOptions{})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: slices.Repeat([]byte{byte(size)}, size)}); err != nil {
		t.Fatal(err)
	}
	return b.Build()
}

// largeProduce has a record set for each partition of the topic t, and at least 4.5 MB.
func largeProduce(t *testing.T, sets ...[]byte) *kmsg.ProduceRequest {
	req := produceRequest("t", -1, nil)
	req.Topics[0].Partitions = nil
	for i := range 5 {
		sets = append(sets, batchOfSize(t, 900_000+i))
	}
	for i, set := range sets {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: set})
	}
	return req
}

func errorCodes(resp *kmsg.ProduceResponse) (codes []int16) {
	for _, p := range resp.Topics[0].Partitions {
		codes = append(codes, p.ErrorCode)
	}
	return codes
}

func TestSpooledProduceIsAnsweredLikeAnyOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		corrupt := batchOfSize(t, 100)
		corrupt[len(corrupt)-1]++
		req := largeProduce(t, nil, []byte{1, 2, 3}, corrupt, batchOfSize(t, 2<<20), batchOfSize(t, 14<<20), batchOfSize(t, 0))
		sets := req.Topics[0].Partitions
		sets[0].UnknownTags.Set(7, []byte("ignored"))
		req.Topics[0].Partitions = append(sets, kmsg.ProduceRequestTopicPartition{Partition: 5, Records: batchOfSize(t, 7)})
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: "unknown", TopicID: [16]byte{1}, Partitions: sets[5:6]})

		results := func(heap int64) (list []any) {
			c := startWithHeap(t, vfs.NewMem(), heap).dial(t)
			req.Topics[0].TopicID = c.create("t", 10).TopicID // the last partition of the request does not exist
			for _, version := range []int16{2, 3, 8, 9, 13} {
				for _, topic := range call[*kmsg.ProduceResponse](c, version, req).Topics {
					for _, p := range topic.Partitions {
						list = append(list, []any{version, p.Partition, p.ErrorCode, p.BaseOffset, p.ErrorMessage})
					}
				}
			}
			for partition := range int32(10) {
				fetch := fetchRequest("t", 0, 10<<20)
				fetch.Topics[0].Partitions[0].Partition = partition
				stored := call[*kmsg.FetchResponse](c, 12, fetch).Topics[0].Partitions[0].RecordBatches
				list = append(list, []any{len(stored), string(stored[max(len(stored)-20, 0):])})
			}
			if got := call[*kmsg.ProduceResponse](c, 9, largeProduce(t, batchOfSize(t, 14<<20))); !slices.Equal(errorCodes(got), []int16{10, 0, 0, 0, 0, 0}) {
				t.Errorf("heap %d: got the error codes %v, want MESSAGE_TOO_LARGE for the first partition only", heap, errorCodes(got))
			}
			return list
		}
		if diff := cmp.Diff(results(0), results(smallHeap)); diff != "" {
			t.Errorf("-in memory +spooled:\n%s", diff)
		}
	})
}

func TestMalformedSpooledProduceAppendsNothing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := startWithHeap(t, vfs.NewMem(), smallHeap)
		w.dial(t).create("t", 5)
		for name, damage := range map[string]func([]byte) []byte{
			"a byte too many": func(frame []byte) []byte { return append(frame, 0) },
			"a byte too few":  func(frame []byte) []byte { return frame[:len(frame)-1] },
			"a short set":     func(frame []byte) []byte { return frame[:len(frame)-1000] },
			"endless tags":    func(frame []byte) []byte { return append(frame[:len(frame)-1], 0xff, 0xff, 0xff, 0x7f) },
		} {
			c, req := w.dial(t), largeProduce(t)
			frame := damage(c.frame(9, req))
			binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
			c.write(frame)
			if _, err := c.read(1, req); err == nil {
				t.Errorf("%s: got a response", name)
			}
		}
		c := w.dial(t)
		frame := c.frame(9, largeProduce(t))
		c.write(frame[:len(frame)-1])
		c.c.Close()
		time.Sleep(time.Second)
		if end := w.dial(t).fetch("t", 0).HighWatermark; end != 0 {
			t.Errorf("the log ends at %d, want 0", end)
		}
		entries, err := w.disk.ReadDir("/data")
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), ".spool") {
				t.Errorf("%s is left over", e.Name())
			}
		}
		if held := w.server.Load().Stats().Requests.Bytes; held != 0 || err != nil {
			t.Errorf("requests still hold %d bytes; %v", held, err)
		}
	})
}

func TestRequestsThatCannotFitNameTheLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := startWithHeap(t, vfs.NewMem(), smallHeap)
		c := w.dial(t)
		c.create("t", 1, "max.message.bytes=50000000")
		c.mustProduce("t", batchOfSize(t, 10<<20))
		p := c.produce("t", batchOfSize(t, 14<<20))
		if p.ErrorCode != kerr.MessageTooLarge.Code || !strings.Contains(*p.ErrorMessage, "gregor.request.max.memory.bytes") {
			t.Errorf("got error %d: %s", p.ErrorCode, *p.ErrorMessage)
		}

		frame := c.frame(9, &kmsg.MetadataRequest{})
		binary.BigEndian.PutUint32(frame, 90<<20)
		c.write(append(frame, make([]byte, 64<<10)...))
		time.Sleep(time.Second)
		if closed := w.server.Load().Stats().Exceeded["gregor.request.max.memory.bytes"]; closed != 1 {
			t.Errorf("%d connections were closed before their requests had arrived, want 1", closed)
		}
	})
}

func TestSpoolOnFullDiskIsRetriable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		c := startWithHeap(t, disk, smallHeap).dial(t)
		c.create("t", 5)
		disk.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".spool") {
				return syscall.ENOSPC
			}
			return nil
		})
		if got := errorCodes(call[*kmsg.ProduceResponse](c, 9, largeProduce(t))); !slices.Equal(got, slices.Repeat([]int16{kerr.KafkaStorageError.Code}, 5)) {
			t.Errorf("got the error codes %v", got)
		}
		disk.SetHook(nil)
		time.Sleep(10 * time.Second)
		if got := errorCodes(call[*kmsg.ProduceResponse](c, 9, largeProduce(t))); !slices.Equal(got, make([]int16, 5)) {
			t.Errorf("with free space: got the error codes %v", got)
		}
	})
}

func TestSpooledTransaction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := startWithHeap(t, vfs.NewMem(), smallHeap)
		c := w.dial(t)
		c.create("t", 10)
		producer := w.client(t, kgo.TransactionalID("x"), kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		var first kgo.FirstErrPromise
		if err := producer.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for partition := range int32(10) {
			producer.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: make([]byte, 900_000)}, first.Promise())
		}
		time.Sleep(time.Second) // for the metadata, so that one request has all records
		for _, err := range []error{producer.Flush(t.Context()), first.Err(), producer.EndTransaction(t.Context(), kgo.TryCommit)} {
			if err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		if stable := c.fetch("t", 0).LastStableOffset; stable != 2 {
			t.Errorf("the last stable offset is %d, want 2", stable)
		}
	})
}

func TestPartitionsBeyondTheHeapLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		w := startWithHeap(t, disk, 9<<20) // a quarter holds 256 partitions, and a third 341
		c := w.dial(t)
		isShort := func() bool {
			return slices.ContainsFunc(w.health().Problems, func(p problem.Problem) bool { return p.Code == problem.MemoryShort })
		}
		if code := c.create("a", 240).ErrorCode; code != 0 || isShort() {
			t.Fatalf("240 partitions: error %d, warning %t", code, isShort())
		}
		if code := c.create("b", 101).ErrorCode; code != 0 || !isShort() {
			t.Fatalf("341 partitions: error %d, warning %t", code, isShort())
		}
		const want = "broker 1 would have 342 replicas"
		if got := c.create("c", 1); got.ErrorCode != kerr.PolicyViolation.Code || !strings.Contains(*got.ErrorMessage, want) {
			t.Errorf("another topic: got %+v, want POLICY_VIOLATION with %q", got, want)
		}
		grow := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "b", Count: 102}}}
		if code := call[*kmsg.CreatePartitionsResponse](c, 3, grow).Topics[0].ErrorCode; code != kerr.PolicyViolation.Code {
			t.Errorf("another partition: got error %d", code)
		}
		find := &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}
		call[*kmsg.FindCoordinatorResponse](c, 3, find)
		time.Sleep(time.Second)
		if code := call[*kmsg.FindCoordinatorResponse](c, 3, find).ErrorCode; code != 0 {
			t.Errorf("an internal topic: got error %d", code)
		}

		stop(t, w.Broker)
		startWithHeap(t, disk, 2<<20).dial(t).mustProduce("b", batchOfSize(t, 1))
	})
}

// The data is on a disk, and the test does not run beside others, so the heap grows only by the broker's state.
func TestSizingFormula(t *testing.T) {
	const partitions = 200
	b := start(t, t.TempDir())
	c := dial(t, b)
	use := func(name string, count int32) {
		c.create(name, count)
		req := produceRequest(name, -1, nil)
		req.Topics[0].Partitions = nil
		for p := range count {
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batchOfSize(t, 10)})
		}
		if codes := errorCodes(call[*kmsg.ProduceResponse](c, 9, req)); slices.Max(codes) != 0 {
			t.Fatalf("got the error codes %v", codes)
		}
	}
	use("first", 1)
	empty := heapInUse()
	use("t", partitions)
	withPartitions := heapInUse()
	if each := (withPartitions - empty) / partitions; each > controller.ReplicaBytes+controller.PartitionBytes {
		t.Errorf("a partition takes %d bytes", each)
	}
}
