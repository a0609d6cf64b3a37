package deadletter

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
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

// write writes letters whose first and last offsets are given in pairs.
func (f *fixture) write(offsets ...int64) error {
	var letters []share.DeadLetter
	for pair := range slices.Chunk(offsets, 2) {
		letters = append(letters, share.DeadLetter{
			Group: "g", TopicID: sourceID, Partition: topic.Partition{Topic: "t", Partition: 3}, First: pair[0], Last: pair[1], DeliveryCount: 5,
		})
	}
	return f.Write(f.t.Context(), letters)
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
		if err := f.write(7, 7); !errors.Is(err, f.createErr) {
			t.Errorf("got %v, want %v", err, f.createErr)
		}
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

func TestMisconfigurationFailsAtOnce(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.createTopic("dlq.closed", "false")
		began := time.Now()
		for name, want := range map[string]string{
			"": "no longer has", "__x": "must not start with __", "x": `does not start with "dlq."`, "dlq.g": "does not exist", "dlq.closed": "does not accept dead letters",
		} {
			f.set(metadata.ResourceGroup, "g", nameKey, name)
			if err := f.write(0, 1); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: got %v, want %q", name, err, want)
			}
		}
		if dropped, lines := f.Stats()[0].Dropped.Load(), strings.Count(f.log.String(), "\n"); dropped != 10 || lines != 1 || time.Since(began) != 0 {
			t.Errorf("%d records dropped and %d lines logged after %v, want 10 and 1 at once", dropped, lines, time.Since(began))
		}
	})
}

func TestCopies(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.createTopic("dlq.g", "true")
		f.set(metadata.ResourceGroup, "g", copyKey, "true")
		f.store(record.Gzip, 2, "a", "", "b", "skipped")
		corrupt := f.store(record.None, 8, "corrupt")
		corrupt[len(corrupt)-2]++
		f.store(record.Gzip, 9, strings.Repeat("huge", 1<<20), "c")
		f.wantWritten(f.write(1, 4, 7, 11), "1 2a 3 4b 7 8 9 10c 11 |")
		if s := f.Stats()[0]; s.Written.Load() != 9 || s.Uncopied.Load() != 6 {
			t.Errorf("got %d written and %d without a copy, want 9 and 6", s.Written.Load(), s.Uncopied.Load())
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
		for limit, want := range map[int]string{size: "0a 1b | 2 3d |", size - 1: "0a | 1b 2 3d |"} {
			f.set(metadata.ResourceTopic, "dlq.g", "max.message.bytes", fmt.Sprint(limit))
			f.wantWritten(f.write(0, 3), want)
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
		f.wantWritten(f.write(0, 3), "0a | 1b | 2 3d |")
		limit = 10
		if !errors.Is(f.write(0, 3), ErrTooLarge) {
			t.Error("want an error if not even the headers fit")
		}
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
		if err := f.write(2, 2); err == nil || len(f.attempts) > 0 {
			t.Errorf("got %v and %d attempts in progress, want an error and none", err, len(f.attempts))
		}
	})
}
