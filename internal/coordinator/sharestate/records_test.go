package sharestate

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// Records that Kafka wrote are in the shard that Key.Shard names, and encode to the same bytes.
func TestKafkasRecords(t *testing.T) {
	mem := vfs.NewMem()
	golden.UnpackIf(t, mem, "/", "kafka-4.4.0-kraft", func(name string) bool { return strings.Contains(name, topic.ShareGroupState) })
	entries, err := mem.ReadDir("/data")
	must(t, err)
	var dirs []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), topic.ShareGroupState) {
			dirs = append(dirs, e.Name())
		}
	}
	var seen [2]int
	for _, dir := range dirs {
		data, err := vfs.ReadFile(mem, "/data/"+dir+"/00000000000000000000.log", 1<<20)
		must(t, err)
		for b, err := range record.Batches(data) {
			must(t, err)
			for r, err := range b.AllRecords() {
				must(t, err)
				recordType, k, err := decodeKey(r.Key)
				must(t, err)
				v, err := decodeValue(recordType, r.Value)
				must(t, err)
				seen[recordType]++
				if !bytes.Equal(encodeKey(recordType, k), r.Key) || !bytes.Equal(encodeValue(recordType, &v), r.Value) {
					t.Errorf("%s: %v %+v does not encode to %x %x", dir, k, v, r.Key, r.Value)
				}
				if want := topic.ShareGroupState + "-" + strconv.Itoa(int(k.Shard(int32(len(dirs))))); want != dir {
					t.Errorf("%v is in %s, want %s", k, dir, want)
				}
				for n := range len(r.Value) {
					if _, err := decodeValue(recordType, r.Value[:n]); err == nil {
						t.Errorf("%x: the first %d bytes are accepted", r.Value, n)
					}
				}
			}
		}
	}
	if seen[typeSnapshot] == 0 || seen[typeUpdate] == 0 {
		t.Errorf("found %v snapshots and updates, want both", seen)
	}
}

func TestParseKey(t *testing.T) {
	k := Key{"a:b", topicID, 7}
	if got, err := ParseKey(k.String()); got != k || err != nil {
		t.Errorf("got %v, %v; want %v", got, err, k)
	}
	id := topicID.String()
	for _, bad := range []string{"", "g", id + ":1", " :" + id + ":1", "g:x:1", "g:" + id + ":", "g:" + id + ":2147483648"} {
		if _, err := ParseKey(bad); !errors.Is(err, ErrInvalidRequest) {
			t.Errorf("%q: got %v, want ErrInvalidRequest", bad, err)
		}
	}
}

func randomBatches(rng *rand.Rand, count int) (list []Batch) {
	for range count {
		first := rng.Int64N(40)
		list = append(list, Batch{first, first + rng.Int64N(10), RecordState(2 * rng.IntN(3)), int16(rng.IntN(3))})
	}
	return list
}

// combineByOffset is a slow model of combine.
func combineByOffset(batches []Batch, start int64) (list []Batch) {
	for offset := max(start, 0); offset < 50; offset++ {
		best := Batch{offset, offset, 0, -1}
		for _, b := range batches {
			if b.First <= offset && offset <= b.Last && (b.DeliveryCount > best.DeliveryCount || b.DeliveryCount == best.DeliveryCount && b.State > best.State) {
				best.State, best.DeliveryCount = b.State, b.DeliveryCount
			}
		}
		if best.DeliveryCount >= 0 {
			list = appendJoined(list, best)
		}
	}
	return list
}

func TestCombine(t *testing.T) {
	want := []Batch{{2, 3, Available, 1}, {4, 9, Acknowledged, 1}, {10, 10, Available, 2}}
	if got := combine([]Batch{{0, 6, Available, 1}, {10, 10, Available, 2}, {7, 10, Acknowledged, 1}, {4, 6, Acknowledged, 1}}, 2); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		batches, start := randomBatches(rng, rng.IntN(8)), rng.Int64N(20)-1
		if got, want := combine(batches, start), combineByOffset(batches, start); !slices.Equal(got, want) {
			t.Fatalf("%v from %d: got %v, want %v", batches, start, got, want)
		}
	}
}
