package controller

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A history is a sequence of random requests, each decided on the image that results from the previous ones.
type history struct {
	random     *rand.Rand
	img        *metadata.Image
	inputs     decisionContext
	transcript bytes.Buffer // the encoded records and the responses
}

// runHistory decides n random requests and returns the transcript.
func runHistory(t *testing.T, number uint64, n int) string {
	h := &history{random: rand.New(rand.NewPCG(number, 1)), img: metadata.NewImage("c"), inputs: decisionContext{Rules: testRules()}}
	for range n {
		h.inputs.now = time.UnixMilli(h.random.Int64N(1 << 41))
		h.inputs.nextOffset = h.img.Offset + 1 + h.random.Int64N(2) // offsets may have gaps
		h.inputs.random = &seed{}
		for i := range h.inputs.random.bytes {
			h.inputs.random.bytes[i] = byte(h.random.Uint32())
		}
		request := h.request()
		first, records := h.decide(request)
		if again, _ := h.decide(request); again != first {
			t.Errorf("seed %d: the same request on the same image: first\n%q\nthen\n%q", number, first, again)
		}
		h.transcript.WriteString(first)
		if len(records) == 0 {
			continue
		}
		next, _, err := h.img.Apply(records, h.inputs.nextOffset+int64(len(records))-1, 1)
		if err != nil {
			t.Errorf("seed %d: the records cannot be applied: %v", number, err)
			break
		}
		h.img = next
	}
	return h.transcript.String()
}

// decide returns the records and the response as text, and the records.
func (h *history) decide(request decision[any]) (string, []metadata.Record) {
	records, response, err := request(h.img, h.inputs)
	var out bytes.Buffer
	for _, r := range records {
		out.Write(metadata.Append(nil, r, metadata.LevelCurrent))
	}
	fmt.Fprintf(&out, "%+v %v\n", response, err)
	return out.String(), records
}

func (h *history) request() decision[any] {
	switch n := h.random.IntN(16); {
	case n < 3:
		return h.register()
	case n < 7:
		return h.create()
	case n < 9:
		return h.delete()
	case n < 11:
		return h.grow()
	case n < 13:
		return h.alter()
	case n == 13:
		return h.assign()
	case n == 14:
		return h.lose()
	}
	broker, epoch := h.broker()
	return untyped(func(img *metadata.Image, _ decisionContext) ([]metadata.Record, int64, error) {
		return allocateProducerIDs(img, broker, epoch)
	})
}

// untyped erases the type of a decision's response.
func untyped[A any](d decision[A]) decision[any] {
	return func(img *metadata.Image, g decisionContext) ([]metadata.Record, any, error) { return d(img, g) }
}

// changed adapts a decision that has no response.
func changed(d func(*metadata.Image) ([]metadata.Record, error)) decision[any] {
	return func(img *metadata.Image, _ decisionContext) ([]metadata.Record, any, error) {
		records, err := d(img)
		return records, nil, err
	}
}

func (h *history) broker() (id int32, epoch int64) {
	id = h.random.Int32N(4)
	if b := h.img.Broker(id); b != nil && h.random.IntN(8) > 0 {
		return id, b.Epoch
	}
	return id, -1
}

func (h *history) topic() string { return fmt.Sprint("topic-", h.random.IntN(9)) }

func (h *history) id() (id uuid.UUID) {
	if t := h.img.Topic(h.topic()); t != nil {
		return t.ID
	}
	return uuid.UUID{0: 7}
}

func (h *history) dirs(broker int32) (dirs []uuid.UUID) {
	for n := range 3 {
		if h.random.IntN(3) > 0 {
			dirs = append(dirs, dirID(10*int(broker)+n))
		}
	}
	h.random.Shuffle(len(dirs), func(i, j int) { dirs[i], dirs[j] = dirs[j], dirs[i] })
	return dirs
}

func (h *history) register() decision[any] {
	id, epoch := h.broker()
	r := Registration{ID: id, Features: metadata.BrokerFeatures(), IncarnationID: uuid.UUID{0: 5, 1: byte(h.random.Uint32())}, PreviousEpoch: epoch, LogDirs: h.dirs(id)}
	for _, name := range []string{"PLAINTEXT", "INTERNAL", "CONTROLLER"}[h.random.IntN(3):] {
		r.Endpoints = append(r.Endpoints, metadata.BrokerEndpoint{Name: name, Host: "h", Port: 9092})
	}
	rack := fmt.Sprint("rack-", h.random.IntN(2))
	r.Rack = &rack
	return untyped(func(img *metadata.Image, g decisionContext) ([]metadata.Record, int64, error) {
		return registerBroker(img, r, g.nextOffset, &g.Rules)
	})
}

func (h *history) value() string {
	return fmt.Sprint(h.random.IntN(3), strings.Repeat("x", h.random.IntN(2)))
}

func (h *history) create() decision[any] {
	topics := make([]NewTopic, 1+h.random.IntN(3))
	for i := range topics {
		topics[i] = NewTopic{Name: h.topic(), Partitions: h.random.Int32N(5) - 1, ReplicationFactor: int16(h.random.Int32N(4) - 1), Configs: map[string]*string{}}
		for n := range h.random.IntN(4) {
			value := h.value()
			topics[i].Configs[fmt.Sprint("key-", n)] = &value
		}
		if h.random.IntN(4) == 0 {
			topics[i].Partitions, topics[i].ReplicationFactor = -1, -1
			topics[i].Assignments = []Assignment{{1, []int32{h.random.Int32N(4)}}, {0, []int32{h.random.Int32N(4)}}}
		}
	}
	return untyped(func(img *metadata.Image, g decisionContext) ([]metadata.Record, []CreatedTopic, error) {
		return createTopics(img, topics, g)
	})
}

func (h *history) delete() decision[any] {
	refs := []TopicRef{{Name: h.topic()}, {ID: h.id()}}[:1+h.random.IntN(2)]
	return untyped(func(img *metadata.Image, _ decisionContext) ([]metadata.Record, []DeletedTopic, error) {
		return deleteTopics(img, refs, decisionContext{})
	})
}

func (h *history) grow() decision[any] {
	list := []PartitionsIncrease{{Topic: h.topic(), Count: h.random.Int32N(7)}, {Topic: h.topic(), Count: h.random.Int32N(7)}}
	return untyped(func(img *metadata.Image, g decisionContext) ([]metadata.Record, []error, error) {
		return createPartitions(img, list, g)
	})
}

func (h *history) alter() decision[any] {
	a := AlterConfig{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: h.topic()}, Replace: h.random.IntN(2) == 0}
	for n := range h.random.IntN(5) {
		value := h.value()
		a.Changes = append(a.Changes, ConfigChange{fmt.Sprint("key-", n), ConfigOp(h.random.IntN(2)), &value})
	}
	return untyped(func(img *metadata.Image, g decisionContext) ([]metadata.Record, []error, error) {
		return alterConfigs(img, []AlterConfig{a}, g)
	})
}

func (h *history) assign() decision[any] {
	broker, epoch := h.broker()
	a := DirectoryAssignment{TopicID: h.id(), Partition: h.random.Int32N(3), Directory: dirID(10*int(broker) + h.random.IntN(3))}
	return untyped(func(img *metadata.Image, g decisionContext) ([]metadata.Record, []error, error) {
		return assignDirectories(img, broker, epoch, []DirectoryAssignment{a}, &g.Rules, nil)
	})
}

// lose takes directories of a broker offline, or cordons them.
func (h *history) lose() decision[any] {
	broker, epoch := h.broker()
	dirs, lost := h.dirs(broker), h.random.IntN(2) == 0
	return changed(func(img *metadata.Image) ([]metadata.Record, error) {
		if lost {
			return directoriesOffline(img, broker, epoch, dirs, &h.inputs.Rules)
		}
		return cordonDirectories(img, broker, epoch, dirs)
	})
}

// The same requests, times and randomness produce identical records and responses, regardless of what else the process
// has done.
func TestPure(t *testing.T) {
	const steps = 12
	histories := testsize.Of[uint64](500, 10000)
	var wg sync.WaitGroup
	for part := range uint64(runtime.GOMAXPROCS(0)) {
		wg.Go(func() {
			for seed := part; seed < histories && !t.Failed(); seed += uint64(runtime.GOMAXPROCS(0)) {
				if first, again := runHistory(t, seed, steps), runHistory(t, seed, steps); first != again {
					t.Errorf("seed %d: first\n%q\nthen\n%q", seed, first, again)
				}
			}
		})
	}
	wg.Wait()
}

// A decision uses no randomness other than its seed.
func TestRandomness(t *testing.T) {
	img, defaults := metadata.NewImage("c"), testRules()
	for id := range int32(3) {
		records, _, err := registerBroker(img, registration(id), img.Offset+1, &defaults)
		if err != nil {
			t.Fatal(err)
		}
		if img, _, err = img.Apply(records, img.Offset+int64(len(records)), 1); err != nil {
			t.Fatal(err)
		}
	}
	create := func(first byte) CreatedTopic {
		g := decisionContext{Rules: testRules(), random: &seed{bytes: [32]byte{first}}}
		_, created, err := createTopics(img, []NewTopic{{Name: "t", Partitions: 3, ReplicationFactor: 1}}, g)
		if err != nil || created[0].Err != nil {
			t.Fatal(err, created[0].Err)
		}
		return created[0]
	}
	ids := []uuid.UUID{create(1).ID, create(2).ID, create(1).ID}
	if ids[0] != ids[2] || slices.Contains(ids[1:2], ids[0]) {
		t.Errorf("ids of seeds 1, 2 and 1 are %v", ids)
	}
}
