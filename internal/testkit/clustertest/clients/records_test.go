package clients

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A recordsFixture is an in-memory broker on virtual time. It creates topic t with two partitions on first use.
type recordsFixture struct {
	*testing.T
	node    *gregortest.Node
	brokers admin.Brokers
}

func withBroker(t *testing.T, test func(*recordsFixture), options ...gregortest.Option) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 1, append(options, gregortest.Set("num.partitions=2"), gregortest.Set("message.max.bytes=1000"),
			gregortest.Set("offsets.topic.num.partitions=1"), gregortest.Set("transaction.state.log.num.partitions=1"))...)
		test(&recordsFixture{t, c.Node(1), admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial}})
	})
}

func (f *recordsFixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// produce sends each word as a record to topic t, and returns the number of acknowledgements.
func (f *recordsFixture) produce(partition int32, parser records.Parser, words string) (acked int, err error) {
	o := records.ProduceOptions{Brokers: f.brokers, Topic: "t", Partition: partition, Acks: "all", Idempotent: true, OnAck: func(*kgo.Record) { acked++ }}
	_, err = records.Produce(f.Context(), o, parser.Records(strings.NewReader(strings.ReplaceAll(words, " ", "\n"))))
	return acked, err
}

func (f *recordsFixture) mustProduce(partition int32, words string) {
	f.Helper()
	_, err := f.produce(partition, records.Parser{}, words)
	f.must(err)
}

// wantConsumed consumes topic t for at most a minute, and checks the sorted values and the error.
func (f *recordsFixture) wantConsumed(o records.ConsumeOptions, from, want string, wantErr error) {
	f.Helper()
	var err error
	o.Brokers = f.brokers
	if o.Topics == nil {
		o.Topics = []string{"t"}
	}
	o.From, err = admin.ParsePosition(from, time.Now())
	f.must(err)
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	var values []string
	err = records.Consume(ctx, o, func(list []*kgo.Record) error {
		for _, r := range list {
			values = append(values, string(r.Value))
		}
		return nil
	})
	slices.Sort(values)
	if strings.Join(values, " ") != want || !errors.Is(err, wantErr) {
		f.Errorf("from %s: got %q and %v, want %q and %v", from, values, err, want, wantErr)
	}
	if limited := o.To != nil || o.Count > 0; limited == (ctx.Err() != nil) {
		f.Errorf("from %s: the context ended with %v; want it to end only if there is no limit", from, ctx.Err())
	}
}

func TestConsumeLimits(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.mustProduce(0, "a b c")
		time.Sleep(time.Hour)
		f.mustProduce(1, "x y")
		toEnd := records.ConsumeOptions{To: new(admin.End())}
		f.wantConsumed(toEnd, "beginning", "a b c x y", nil)
		f.wantConsumed(toEnd, "-1", "c y", nil)
		f.wantConsumed(toEnd, "2", "c", nil)
		f.wantConsumed(toEnd, "30m", "x y", nil)
		f.wantConsumed(toEnd, "end", "", nil)
		f.wantConsumed(records.ConsumeOptions{Partitions: []int32{0}, Count: 2}, "beginning", "a b", nil)
		f.wantConsumed(records.ConsumeOptions{Partitions: []int32{1}}, "beginning", "x y", nil)
	})
}

func TestGroupCommitsOnlyDeliveredRecords(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.mustProduce(0, "a b c d")
		o := records.ConsumeOptions{Brokers: f.brokers, Topics: []string{"t"}, Group: "g", Count: 2}
		if err := records.Consume(f.Context(), o, func([]*kgo.Record) error { return io.ErrClosedPipe }); err != io.ErrClosedPipe {
			f.Errorf("got %v, want the error of deliver", err)
		}
		f.wantConsumed(o, "beginning", "a b", nil)
		f.wantConsumed(o, "beginning", "c d", nil)
	})
}

func TestGroupStaysBeforeUndeliveredRecords(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.mustProduce(0, "a b c d e f")
		o := records.ConsumeOptions{Brokers: f.brokers, Topics: []string{"t"}, Group: "g", Count: 2}
		failure := &records.DeliveryError{Delivered: 1, Err: io.ErrClosedPipe}
		if err := records.Consume(f.Context(), o, func([]*kgo.Record) error { return failure }); err != failure {
			f.Errorf("got %v, want the error of deliver", err)
		}
		filtered := o
		filtered.Filter = func(r *kgo.Record) (bool, error) {
			if string(r.Value) == "c" {
				return false, io.ErrUnexpectedEOF
			}
			return true, nil
		}
		f.wantConsumed(filtered, "beginning", "b", io.ErrUnexpectedEOF)
		f.wantConsumed(records.ConsumeOptions{Group: "g", Count: 1}, "end", "c", nil)

		// The committed offset is deleted, which must not move the group to the end.
		client, err := f.brokers.Open(f.Context())
		f.must(err)
		defer client.Close()
		_, err = kadm.NewClient(client).DeleteRecords(f.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 4}}})
		f.must(err)
		f.wantConsumed(o, "end", "e f", nil)
	})
}

func TestConsumeReadCommitted(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.mustProduce(0, "plain")
		producer, err := f.brokers.Open(f.Context(), kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		f.must(err)
		defer producer.Close()
		for _, value := range []string{"aborted", "committed", "open"} {
			f.must(producer.BeginTransaction())
			f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			if value != "open" {
				f.must(producer.EndTransaction(f.Context(), value == "committed"))
			}
		}
		f.wantConsumed(records.ConsumeOptions{To: new(admin.End()), ReadCommitted: true}, "beginning", "committed plain", nil)
		f.wantConsumed(records.ConsumeOptions{To: new(admin.End())}, "beginning", "aborted committed open plain", nil)
	})
}

func TestConsumeSkipsCorruptBatch(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		for _, word := range []string{"before", "corrupt", "following"} {
			f.mustProduce(0, word)
		}
		f.node.Stop()
		file, err := f.node.Disk().OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
		f.must(err)
		data, err := io.ReadAll(io.NewSectionReader(file, 0, 1<<10))
		f.must(err)
		_, err = file.WriteAt([]byte("C"), int64(bytes.Index(data, []byte("corrupt"))))
		f.must(errors.Join(err, file.Close()))
		f.node.Start()

		var skipped []records.CorruptRange
		o := records.ConsumeOptions{To: new(admin.End()), OnCorrupt: func(r records.CorruptRange) { skipped = append(skipped, r) }}
		f.wantConsumed(o, "beginning", "before following", records.ErrCorrupt)
		f.wantConsumed(o, "2", "following", nil)
		if want := []records.CorruptRange{{Topic: "t", First: 1, Last: 1}}; !slices.Equal(skipped, want) {
			f.Errorf("skipped %v, want %v", skipped, want)
		}

		grouped := records.ConsumeOptions{Brokers: f.brokers, Topics: []string{"t"}, Group: "g", To: o.To}
		for range 2 {
			f.wantMatch("group", records.Consume(f.Context(), grouped, func([]*kgo.Record) error { return nil }), "gregor groups reset g t:0 --to 2 ")
		}
	})
}

func TestErrors(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.wantConsumed(records.ConsumeOptions{To: new(admin.End())}, "beginning", "", kerr.UnknownTopicOrPartition)

		acked, err := f.produce(0, records.Parser{KeySeparator: ":"}, "k:sent malformed k:unsent")
		if acked != 1 || err == nil || !strings.Contains(err.Error(), "input line 2") {
			f.Errorf("got %d acknowledgements and %v, want 1 and an error in line 2", acked, err)
		}
		acked, err = f.produce(0, records.Parser{}, strings.Repeat("x", 2000))
		if acked != 0 || !errors.Is(err, kerr.MessageTooLarge) {
			f.Errorf("got %d acknowledgements and %v, want none and %v", acked, err, kerr.MessageTooLarge)
		}
		f.wantConsumed(records.ConsumeOptions{To: new(admin.End())}, "beginning", "sent", nil)
	})
}
