package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
)

// A transcript collects notices or values from any goroutine.
type transcript struct {
	mu    sync.Mutex
	lines []string
}

func (t *transcript) add(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, line)
}

func (t *transcript) values(list []*kgo.Record) error {
	for _, r := range list {
		t.add(string(r.Value))
	}
	return nil
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.lines, " ")
}

func (f *recordsFixture) wantMatch(what string, got any, pattern string) {
	f.Helper()
	if !regexp.MustCompile(pattern).MatchString(fmt.Sprint(got)) {
		f.Errorf("%s: got %q, want %s", what, fmt.Sprint(got), pattern)
	}
}

func (f *recordsFixture) produceOptions(name string, notices *transcript) records.ProduceOptions {
	return records.ProduceOptions{Brokers: f.brokers, Topic: name, Partition: -1, Acks: "all", Idempotent: true, Timeout: time.Minute, Notify: notices.add}
}

// send produces lines to a partition, and lets a second pass.
func (f *recordsFixture) send(name string, partition int32, lines string) {
	f.Helper()
	o := f.produceOptions(name, new(transcript))
	o.Partition = partition
	_, err := records.Produce(f.Context(), o, new(records.Parser).Records(strings.NewReader(lines)))
	f.must(err)
	time.Sleep(time.Second)
}

// follow starts a consumer of all partitions. stop interrupts it and returns its result.
func (f *recordsFixture) follow(o records.ConsumeOptions) (values, notices *transcript, stop func() error) {
	values, notices = new(transcript), new(transcript)
	o.Brokers, o.Notify = f.brokers, notices.add
	ctx, cancel := context.WithCancel(f.Context())
	done := make(chan error, 1)
	go func() { done <- records.Consume(ctx, o, values.values) }()
	return values, notices, func() error { cancel(); return <-done }
}

func (f *recordsFixture) client(opts ...kgo.Opt) *kgo.Client {
	client, err := f.brokers.Open(f.Context(), opts...)
	f.must(err)
	f.Cleanup(client.Close)
	return client
}

func (f *recordsFixture) position(text string) *admin.Position {
	p, err := admin.ParsePosition(text, time.Now())
	f.must(err)
	return &p
}

func (f *recordsFixture) pattern(text string) *regexp.Regexp {
	pattern, err := records.ParsePatterns([]string{text})
	f.must(err)
	return pattern
}

func TestConsumeSelection(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.send("t", 0, "a\nb\nc")
		time.Sleep(time.Hour)
		f.send("t", 0, "d")
		f.send("t2", 1, "x")
		f.send("at", 0, "y")
		end := new(admin.End())
		f.wantConsumed(records.ConsumeOptions{To: end, Topics: []string{"at", "t2"}}, "earliest", "x y", nil)
		f.wantConsumed(records.ConsumeOptions{To: end, Pattern: f.pattern("t.*")}, "earliest", "a b c d x", nil)
		f.wantConsumed(records.ConsumeOptions{Count: 5, Pattern: f.pattern("t.*"), Group: "g"}, "earliest", "a b c d x", nil)
		f.wantConsumed(records.ConsumeOptions{Partitions: []int32{0}, To: f.position("2")}, "1", "b", nil)
		f.wantConsumed(records.ConsumeOptions{Partitions: []int32{0}, To: f.position("99")}, "2", "c d", nil)
		f.wantConsumed(records.ConsumeOptions{Partitions: []int32{0}, To: f.position("30m")}, "1d", "a b c", nil)
		f.wantConsumed(records.ConsumeOptions{Partitions: []int32{0}, To: end, Filter: valueMatches("[b-d]"), Count: 2}, "earliest", "b c", nil)
		o := records.ConsumeOptions{Brokers: f.brokers, To: end, Topics: []string{"x"}, Pattern: f.pattern("x")}
		f.wantMatch("pattern", records.Consume(f.Context(), o, nil), "^no topic matches x")
	})
}

func TestTail(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.send("t", 1, "needle\n"+strings.Repeat("hay\n", 500))
		f.send("t", 0, "a")
		f.send("t", 1, "b")
		producer := f.client(kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, value := range []string{"c", "aborted"} {
			f.must(producer.BeginTransaction())
			f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			f.must(producer.EndTransaction(f.Context(), value == "c"))
		}
		time.Sleep(time.Second)
		check := func(o records.ConsumeOptions, want string) {
			t.Helper()
			var values transcript
			o.Brokers, o.Topics, o.To = f.brokers, []string{"t"}, new(admin.End())
			f.must(records.Consume(f.Context(), o, values.values))
			f.wantMatch("tail", &values, "^"+want+"$")
		}
		check(records.ConsumeOptions{Tail: 1}, "aborted")
		check(records.ConsumeOptions{Tail: 4, ReadCommitted: true}, "hay a b c")
		check(records.ConsumeOptions{Tail: 1<<63 - 1, Filter: valueMatches("needle|^a$")}, "needle a")
		check(records.ConsumeOptions{Tail: 2, Filter: valueMatches("needle|^a$")}, "needle a")

		// The aborted record is the only one before --to, and its marker is the end.
		f.wantConsumed(records.ConsumeOptions{Partitions: []int32{0}, To: f.position("4"), ReadCommitted: true}, "3", "", nil)

		values, _, stop := f.follow(records.ConsumeOptions{Topics: []string{"t"}, Tail: 1})
		time.Sleep(5 * time.Second)
		f.send("t", 1, "new")
		f.must(stop())
		f.wantMatch("tail and follow", values, "^aborted new$")
	})
}

func TestPatternFollowsTopics(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.send("t1", 0, "old")
		values, notices, stop := f.follow(records.ConsumeOptions{Topics: []string{"t."}, Pattern: f.pattern("t."), From: admin.End()})
		time.Sleep(3 * time.Second)
		f.send("t2", 0, "a")
		time.Sleep(15 * time.Second)
		_, err := kadm.NewClient(f.client()).DeleteTopic(f.Context(), "t2")
		f.must(err)
		time.Sleep(30 * time.Second)
		f.send("t1", 0, "b")
		f.send("t2", 0, "c")
		time.Sleep(15 * time.Second)
		f.must(stop())
		f.wantMatch("values", values, "^a b c$")
		f.wantMatch("notices", notices, "^waiting for new records .*--from-beginning.* topic t2 has been deleted$")
	})
}

func TestConsumeWhileBrokerIsDown(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.send("t", 0, "a")
		topics := []string{"t"}
		_, _, idle := f.follow(records.ConsumeOptions{Topics: topics, IdleTimeout: time.Second})
		_, _, short := f.follow(records.ConsumeOptions{Topics: topics, IdleTimeout: time.Second, Count: 2})
		_, _, limited := f.follow(records.ConsumeOptions{Topics: topics, IdleTimeout: 8 * time.Second})
		values, notices, stop := f.follow(records.ConsumeOptions{Topics: topics})
		member, memberNotices, stopMember := f.follow(records.ConsumeOptions{Topics: topics, Group: "g"})
		time.Sleep(6 * time.Second)
		f.node.Stop()
		time.Sleep(20 * time.Second)
		f.must(idle())
		f.wantMatch("too few records", short(), "^timed out after 1s while waiting for record 2 of 2")
		f.wantMatch("idle timeout", limited(), "^timed out after 8s while waiting for a response")
		f.wantMatch("notices", notices, "cannot reach broker 1")
		f.wantMatch("notices of the member", memberNotices, "cannot reach broker 1")
		f.node.Start()
		f.send("t", 0, "b")
		time.Sleep(time.Minute)
		f.must(errors.Join(stop(), stopMember()))
		f.wantMatch("values", values, "^a b$")
		f.wantMatch("values of the member", member, "^a b$")
		f.wantMatch("notices", notices, "broker 1 .* responds again")
	})
}

func TestConsumeToEndFailsIfBrokerStops(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		_, err := kadm.NewClient(f.client()).CreateTopic(f.Context(), 1, 1, map[string]*string{"max.message.bytes": new("10000000")}, "t")
		f.must(err)
		f.send("t", 0, strings.Repeat(strings.Repeat("x", 1_100_000)+"\n", 4)) // one fetch each
		var notices transcript
		o := records.ConsumeOptions{Brokers: f.brokers, Topics: []string{"t"}, To: new(admin.End()), Timeout: 10 * time.Second, Notify: notices.add}
		stop := sync.OnceFunc(func() { f.node.Stop() })
		f.wantMatch("result", records.Consume(f.Context(), o, func([]*kgo.Record) error { stop(); return nil }), "^timed out after 10s while waiting for the records of t-0 from offset")
		f.wantMatch("notices", &notices, "waiting for the records of t-0")

		// A reader that pauses for longer than the timeout loses nothing.
		f.node.Start()
		count := 0
		f.must(records.Consume(f.Context(), o, func(list []*kgo.Record) error { count += len(list); time.Sleep(11 * time.Second); return nil }))
		f.wantMatch("records", count, "^4$")
	})
}

func TestProduceSizes(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		var notices transcript
		o := f.produceOptions("t", &notices)
		run := func(input string) (*records.Produced, error) {
			return records.Produce(f.Context(), o, (&records.Parser{Key: []byte("k")}).Records(strings.NewReader(input)))
		}
		result, err := run("")
		f.wantMatch("empty input", fmt.Sprint(result.TopicCreated, err, &notices), "^false <nil> $")

		result, err = run(strings.Repeat("small\n", 1000)) // many times the topic's limit
		f.must(err)
		f.wantMatch("result", *result, "^{t 1000 6000 0 0 true}$")
		f.wantMatch("notices", &notices, "^created topic t with 2 partitions")

		large := strings.Repeat("x", 5000)
		result, err = run("a\n" + large + "\nb")
		f.wantMatch("result", *result, "^{t 2 4 1 0 false}$")
		f.wantMatch("error", err, "did not accept 1 record: .* 5001 bytes exceeds the topic's max.message.bytes=1000")
		if !errors.Is(err, kerr.MessageTooLarge) {
			f.Errorf("got %v, want %v", err, kerr.MessageTooLarge)
		}

		o.Compression = "gzip" // the limit applies to the compressed batch
		_, err = run("first\n" + large + "\nlast")
		f.must(err)
		var values transcript
		f.must(records.Consume(f.Context(), records.ConsumeOptions{Brokers: f.brokers, Topics: []string{"t"}, To: new(admin.End()), Tail: 3}, values.values))
		f.wantMatch("order", &values, "^first x+ last$")
	})
}

// The race detector fails this test if the options refer to state of the producer, or if the clients modify them.
func TestProduceSharesItsConnectionOptions(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		const clients = 4
		pinged := make(chan error, clients)
		o := f.produceOptions("t", new(transcript))
		o.OnConnect = func(opts []kgo.Opt) {
			for range clients {
				go func() {
					client, err := kgo.NewClient(slices.Concat(opts, []kgo.Opt{kgo.WithContext(f.Context())})...)
					if err == nil {
						err = client.Ping(f.Context())
						client.Close()
					}
					pinged <- err
				}()
			}
		}
		_, err := records.Produce(f.Context(), o, new(records.Parser).Records(strings.NewReader("a")))
		f.must(err)
		for range clients {
			f.must(<-pinged)
		}
	})
}

func TestProduceRate(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		f.send("t", 0, "")
		for _, rate := range []records.Rate{{PerSecond: 2}, {PerSecond: 6, Bytes: true}} {
			o, start := f.produceOptions("t", new(transcript)), time.Now()
			o.Rate, o.Timeout = rate, time.Second
			_, err := records.Produce(f.Context(), o, new(records.Parser).Records(strings.NewReader(strings.Repeat("abc\n", 11))))
			f.must(err)
			f.wantMatch("virtual time", time.Since(start).Round(time.Second), "^5s$")
		}
	})
}

func TestProduceEndsWhileInputIsBlocked(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		start := func(ctx context.Context, notices *transcript) (io.Writer, chan error) {
			r, w := io.Pipe()
			f.Cleanup(func() { w.Close() })
			done := make(chan error, 1)
			go func() {
				_, err := records.Produce(ctx, f.produceOptions("t", notices), new(records.Parser).Records(r))
				done <- err
			}()
			fmt.Fprintln(w, "a")
			time.Sleep(2 * time.Minute) // waiting for input is not limited
			return w, done
		}
		ctx, interrupt := context.WithCancel(f.Context())
		_, done := start(ctx, new(transcript))
		interrupt()
		f.wantMatch("interrupt", <-done, "^context canceled$")

		var notices transcript
		input, done := start(f.Context(), &notices)
		f.node.Stop()
		fmt.Fprintln(input, "b")
		f.wantMatch("result", <-done, "^timed out after 1m0s while waiting for acknowledgements.*\n1 record may not have been written$")
		f.wantMatch("notices", &notices, "cannot reach broker 1")
		f.wantMatch("notices", &notices, "waiting for acknowledgements from topic t")
	})
}

func TestInvalidRecordIsExplainedBeforeInputEnds(t *testing.T) {
	withBroker(t, func(f *recordsFixture) {
		var notices transcript
		_, err := records.Produce(f.Context(), f.produceOptions("t", &notices), func(send func(*kgo.Record, error) bool) {
			send(kgo.StringRecord("no key"), nil)
			time.Sleep(time.Minute)
		})
		f.wantMatch("notices", &notices, "continuing: INVALID_RECORD.*\na compacted topic needs keys")
		f.wantMatch("error", err, "INVALID_RECORD.*\na compacted topic needs keys")
	}, gregortest.Set("log.cleanup.policy=compact"))
}

// valueMatches returns a filter for the records whose value matches a regular expression.
func valueMatches(pattern string) func(*kgo.Record) (bool, error) {
	return func(r *kgo.Record) (bool, error) { return regexp.Match(pattern, r.Value) }
}
