package deadletter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/recordgen"
)

const (
	nameKey = "errors.deadletterqueue.topic.name"
	copyKey = "errors.deadletterqueue.copy.record.enable"
)

var sourceID = uuid.UUID{1: 1}

// A fixture is a Writer for group g, whose records are in t-3 and whose dead letter topic is dlq.g.
type fixture struct {
	*Writer
	t      *testing.T
	img    *metadata.Image
	log    strings.Builder
	source []record.Batch

	onProduce func(batch []byte) error // may be nil
	onStuck   func()                   // may be nil
	createErr error
	batches   []record.Batch
}

func run(t *testing.T, settings []string, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) {
		c, _, err := config.Parse(nil, "", settings)
		if err != nil {
			t.Fatal(err)
		}
		f := &fixture{t: t, img: metadata.NewImage("c")}
		f.apply(&metadata.TopicRecord{Name: "t", TopicID: sourceID}, &metadata.FeatureLevelRecord{Name: metadata.ShareVersion, FeatureLevel: 2})
		f.set(metadata.ResourceGroup, "g", nameKey, "dlq.g")
		f.Writer = New(Options{
			Config: func() *config.Broker { return c }, Metadata: func() *metadata.Image { return f.img }, Read: f.read, Produce: f.produce,
			CreateTopic: func(_ context.Context, t controller.NewTopic) error {
				if f.createErr == nil {
					f.createTopic(t.Name, *t.Configs[topicKey])
				}
				return f.createErr
			},
			Now: time.Now, Logger: slog.New(slog.NewTextHandler(&f.log, nil)),
		})
		test(f)
	})
}

func (f *fixture) apply(records ...metadata.Record) {
	var err error
	if f.img, _, err = f.img.Apply(records, f.img.Offset+10, 1); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) set(resourceType int8, name, key, value string) {
	f.apply(&metadata.ConfigRecord{ResourceType: resourceType, ResourceName: name, Name: key, Value: &value})
}

func (f *fixture) createTopic(name, enable string) {
	id := uuid.UUID{1: 2}
	f.apply(&metadata.TopicRecord{Name: name, TopicID: id})
	for i := range int32(2) {
		p := metadata.NewPartitionRecord()
		p.TopicID, p.PartitionID, p.Leader, p.Replicas, p.ISR = id, i, 1, []int32{1}, []int32{1}
		f.apply(p)
	}
	f.set(metadata.ResourceTopic, name, topicKey, enable)
}

// store adds a batch to the source. An empty value stands for a record that compaction has removed.
func (f *fixture) store(codec record.Codec, base int64, values ...string) record.Batch {
	b := record.NewBuilder(record.BuilderOptions{Codec: codec, BaseOffset: base})
	for i, v := range values {
		if v != "" {
			if err := b.Append(record.Record{Offset: base + int64(i), Key: []byte("k"), Value: []byte(v)}); err != nil {
				f.t.Fatal(err)
			}
		}
	}
	f.source = append(f.source, b.Build())
	return f.source[len(f.source)-1]
}

func (f *fixture) read(_ topic.Partition, offset int64) ([]byte, error) {
	if i := slices.IndexFunc(f.source, func(b record.Batch) bool { return b.LastOffset() >= offset }); i >= 0 && offset >= f.source[0].BaseOffset() {
		return f.source[i], nil
	}
	return nil, errors.New("offset out of range")
}

func (f *fixture) produce(_ context.Context, to Destination, batch []byte) error {
	if want := (topic.Partition{Topic: "dlq.g", Partition: 1}); to.Partition != want {
		f.t.Errorf("produced to %v, want %v", to.Partition, want)
	}
	if f.onProduce != nil {
		if err := f.onProduce(batch); err != nil {
			return err
		}
	}
	f.batches = append(f.batches, batch)
	return nil
}

// A queue holds single offsets of t-3.
type queue struct {
	offsets []int64
	stuck   func()
}

func (q *queue) Due() (letters []share.DeadLetter) {
	for _, offset := range q.offsets {
		if last := len(letters) - 1; last >= 0 && letters[last].Last+1 == offset {
			letters[last].Last = offset
			continue
		}
		letters = append(letters, share.DeadLetter{
			Group: "g", TopicID: sourceID, Partition: topic.Partition{Topic: "t", Partition: 3}, First: offset, Last: offset, DeliveryCount: 5,
		})
	}
	return letters
}

func (q *queue) Finish(ranges []share.Range, stuck bool) {
	for _, r := range ranges {
		q.offsets = slices.DeleteFunc(q.offsets, func(offset int64) bool { return r.First <= offset && offset <= r.Last })
	}
	if stuck {
		q.stuck()
	}
}

// write writes letters whose first and last offsets are given in pairs. If some are left after an hour, the error has their offsets
// and the problem.
func (f *fixture) write(offsets ...int64) (err error) {
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	q, began := new(queue), time.Now()
	for pair := range slices.Chunk(offsets, 2) {
		for offset := pair[0]; offset <= pair[1]; offset++ {
			q.offsets = append(q.offsets, offset)
		}
	}
	q.stuck = func() {
		if f.onStuck != nil {
			f.onStuck()
		}
		if time.Since(began) > time.Hour {
			err = fmt.Errorf("left %v: %v", q.offsets, f.Problems())
			cancel()
		}
	}
	f.Write(ctx, q)
	if list := f.Problems(); len(list) > 0 {
		f.t.Errorf("the problems %v outlast the write", list)
	}
	return err
}

func (f *fixture) wantBlocked(err error, texts ...string) {
	f.t.Helper()
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(err), text) {
			f.t.Errorf("got %v, want %q", err, text)
		}
	}
}

// wantWritten compares the source offset and the start of the value of each dead letter, with "|" after each batch.
func (f *fixture) wantWritten(err error, want string) {
	f.t.Helper()
	var got []string
	for _, b := range f.batches {
		for r, err := range b.Records() {
			if err != nil {
				f.t.Fatal(err)
			}
			got = append(got, fmt.Sprintf("%s%.1s", r.Headers[2].Value, r.Value))
		}
		got = append(got, "|")
	}
	if text := strings.Join(got, " "); text != want || err != nil {
		f.t.Errorf("got %q, %v; want %q", text, err, want)
	}
	if pending := f.Stats()[0].Pending.Load(); pending != 0 {
		f.t.Errorf("%d records are still pending", pending)
	}
	f.batches = nil
}

func TestHeadersAndAutoCreation(t *testing.T) {
	run(t, []string{"errors.deadletterqueue.auto.create.topics.enable=true"}, func(f *fixture) {
		f.createErr = &controller.Error{Kind: controller.InvalidReplicationFactor, Message: "too few brokers"}
		f.wantBlocked(f.write(7, 7), "left [7]", "too few brokers", "gregor topics create dlq.g")
		f.createErr = nil
		f.store(record.None, 7, "not copied")
		if err := f.write(7, 7); err != nil || len(f.batches) != 1 {
			t.Fatal(err, f.batches)
		}
		const want = "[{__dlq.errors.topic t} {__dlq.errors.partition 3} {__dlq.errors.offset 7} {__dlq.errors.group g} " +
			"{__dlq.errors.delivery.count 5} {__dlq.errors.message Offset rejected by client.}]"
		for r := range f.batches[0].Records() {
			if got := fmt.Sprintf("%s", r.Headers); got != want || r.Key != nil || r.Value != nil || r.Timestamp != time.Now().UnixMilli() {
				t.Errorf("got %+v with %s, want the current time and only %s", r, got, want)
			}
		}
		if !f.Enabled("g") || f.Enabled("other") {
			t.Error("want dead letters only for group g")
		}
		f.apply(&metadata.FeatureLevelRecord{Name: metadata.ShareVersion, FeatureLevel: 1})
		if f.Enabled("g") {
			t.Error("want no dead letters at share.version 1")
		}
	})
}

func TestMisconfigurationDropsNothing(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.createTopic("dlq.closed", "false")
		for name, want := range map[string][]string{
			"__x":        {"must not start with __", "gregor configs set group:g"},
			"x":          {`does not start with "dlq."`, "gregor configs set group:g"},
			"dlq.g":      {"does not exist", "gregor topics create dlq.g --config " + topicKey + "=true"},
			"dlq.closed": {"does not accept dead letters", "gregor configs set topic:dlq.closed"},
		} {
			f.set(metadata.ResourceGroup, "g", nameKey, name)
			f.wantBlocked(f.write(0, 1), append(want, "left [0 1]", "2 dead letters")...)
		}
		if dropped := f.Stats()[0].Dropped.Load(); dropped != 0 {
			t.Errorf("%d records were dropped", dropped)
		}
	})
}

// The remedy for a large record is exact, and the copy has the headers in their order, with repeated names and null values.
func TestLargeCopyKeepsItsHeaders(t *testing.T) {
	for _, codec := range []record.Codec{record.None, record.Gzip} {
		run(t, nil, func(f *fixture) {
			f.createTopic("dlq.g", "true")
			f.set(metadata.ResourceGroup, "g", copyKey, "true")
			own := []record.Header{{Key: "a", Value: []byte("1")}, {Key: "null"}, {Key: "a", Value: []byte{}}, {Key: "__dlq.errors.other", Value: []byte("2")}}
			own = append(own, slices.Repeat([]record.Header{{Key: "many"}}, 100)...)
			b := record.NewBuilder(record.BuilderOptions{Codec: codec})
			stale := record.Header{Key: "__dlq.errors.topic", Value: []byte("stale")}
			if err := b.Append(record.Record{Value: make([]byte, 4<<20), Headers: slices.Insert(slices.Clone(own), 1, stale)}); err != nil {
				t.Fatal(err)
			}
			f.source = []record.Batch{b.Build()}
			var advised string
			f.onStuck = func() {
				_, advised, _ = strings.Cut(f.Problems()[0].Remedy, "max.message.bytes=")
				f.set(metadata.ResourceTopic, "dlq.g", "max.message.bytes", advised)
			}
			if err := f.write(0, 0); err != nil || len(f.batches) != 1 || fmt.Sprint(f.batches[0].Size()) != advised {
				t.Fatalf("got %v and %d batches, want one of %s bytes", err, len(f.batches), advised)
			}
			for r := range f.batches[0].Records() {
				if len(r.Value) != 4<<20 || len(r.Headers) != len(own)+6 || !reflect.DeepEqual(r.Headers[:len(own)], own) {
					t.Errorf("got %d bytes and the headers %q", len(r.Value), r.Headers)
				}
			}
		})
	}
}

func TestLettersPreserveRecords(t *testing.T) {
	for _, codec := range []record.Codec{record.None, record.Zstd} {
		run(t, nil, func(f *fixture) {
			f.createTopic("dlq.g", "true")
			f.set(metadata.ResourceGroup, "g", copyKey, "true")
			b := record.NewBuilder(record.BuilderOptions{Codec: codec})
			for i, r := range recordgen.Records("t") {
				if err := b.Append(recordgen.Stored(r, int64(i))); err != nil {
					t.Fatal(err)
				}
			}
			f.source = []record.Batch{b.Build()}
			if err := f.write(0, f.source[0].LastOffset()); err != nil {
				t.Fatal(err)
			}
			var letters []*kgo.Record
			for _, batch := range f.batches {
				for r := range batch.Records() {
					letter := recordgen.Fetched(&r)
					letter.Headers = letter.Headers[:len(letter.Headers)-6] // the error headers come last
					letters = append(letters, letter)
				}
			}
			recordgen.Check(t, "dead letters", letters)
		})
	}
}

func TestCopies(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.createTopic("dlq.g", "true")
		f.set(metadata.ResourceGroup, "g", copyKey, "true")
		f.store(record.Gzip, 2, "a", "", "b", "skipped")
		corrupt := f.store(record.None, 8, "corrupt")
		corrupt[len(corrupt)-2]++
		f.store(record.Gzip, 9, strings.Repeat("huge", 1<<20), "c")
		f.wantBlocked(f.write(1, 4, 7, 11), "left [9]", "offset 9 is too large")
		f.wantWritten(nil, "1 2a 3 4b 7 8 10c 11 |")
		if s := f.Stats()[0]; s.Written.Load() != 8 || s.Uncopied.Load() != 5 {
			t.Errorf("got %d written and %d without a copy, want 8 and 5", s.Written.Load(), s.Uncopied.Load())
		}
	})
}

func TestBatchesFitTheTopic(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.createTopic("dlq.g", "true")
		f.set(metadata.ResourceGroup, "g", copyKey, "true")
		f.store(record.None, 0, strings.Repeat("a", 1000), strings.Repeat("b", 1000), strings.Repeat("c", 3000), "d")
		if err := f.write(0, 1); err != nil {
			t.Fatal(err)
		}
		size := f.batches[0].Size()
		f.batches = nil
		for limit, want := range map[int]string{size: "0a 1b | 3d |", size - 1: "0a | 1b 3d |"} {
			f.set(metadata.ResourceTopic, "dlq.g", "max.message.bytes", fmt.Sprint(limit))
			f.wantBlocked(f.write(0, 3), "left [2]")
			f.wantWritten(nil, want)
		}

		// The leader has a lower limit than this broker knows.
		f.set(metadata.ResourceTopic, "dlq.g", "max.message.bytes", "100000")
		limit := 2000
		f.onProduce = func(batch []byte) error {
			if len(batch) > limit {
				return ErrTooLarge
			}
			return nil
		}
		f.wantBlocked(f.write(0, 3), "left [2]", "offset 2 is too large")
		f.wantWritten(nil, "0a | 1b | 3d |")
		limit = 10
		f.wantBlocked(f.write(0, 3), "left [0 1 2 3]")
	})
}

// An unavailable topic loses nothing however long it takes, and a change of the configuration ends the wait.
func TestUnavailableTopic(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.createTopic("dlq.g", "true")
		until := time.Now().Add(10 * time.Minute)
		f.onProduce = func([]byte) error {
			if time.Now().Before(until) {
				return ErrUnavailable
			}
			return nil
		}
		f.wantWritten(f.write(0, 1), "0 1 |")
		if lines := strings.Count(f.log.String(), "have not been written yet"); lines != 10 {
			t.Errorf("got %d warnings, want one per minute", lines)
		}
		f.onProduce = func([]byte) error {
			f.set(metadata.ResourceGroup, "g", nameKey, "")
			return ErrUnavailable
		}
		f.wantWritten(f.write(2, 2), "")
		if dropped := f.Stats()[0].Dropped.Load(); dropped != 1 || len(f.attempts) > 0 {
			t.Errorf("got %d dropped letters and %d attempts in progress, want one and none", dropped, len(f.attempts))
		}
	})
}
