package search

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/filter"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A fixture is an in-memory cluster on virtual time. The tests use the topic "t".
type fixture struct {
	*testing.T
	cluster  *gregortest.Cluster
	brokers  admin.Brokers
	producer *kgo.Client
	adm      *kadm.Client
}

// withCluster runs a test. settings is a space-separated list of key=value.
func withCluster(t *testing.T, nodes int, settings string, test func(*fixture)) {
	bubble.Test(t, func(t *testing.T) {
		var options []gregortest.Option
		for setting := range strings.FieldsSeq("offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 " + settings) {
			options = append(options, gregortest.Set(setting))
		}
		f := &fixture{T: t, cluster: gregortest.NewCluster(t, nodes, options...)}
		f.brokers = admin.Brokers{Addresses: f.cluster.Addrs(), Dial: f.cluster.Dial}
		f.producer = f.client()
		f.adm = kadm.NewClient(f.producer)
		test(f)
	})
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// client returns a client that produces uncompressed records to the partition that each record names.
func (f *fixture) client(opts ...kgo.Opt) *kgo.Client {
	f.Helper()
	c, err := f.brokers.Open(f.Context(), append([]kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10 * time.Millisecond)}, opts...)...)
	f.must(err)
	f.Cleanup(c.Close)
	return c
}

// createTopic creates the topic. configs have the form key=value.
func (f *fixture) createTopic(partitions int32, replicas int16, configs ...string) {
	f.Helper()
	values := map[string]*string{}
	for _, c := range configs {
		key, value, _ := strings.Cut(c, "=")
		values[key] = &value
	}
	_, err := f.adm.CreateTopic(f.Context(), partitions, replicas, values, "t")
	f.must(err)
	time.Sleep(time.Second) // until all brokers know the topic
}

// produce writes one record for each value. The timestamp is the given number of milliseconds after the current time.
func (f *fixture) produce(partition int32, millis int, values ...string) {
	f.Helper()
	var list []*kgo.Record
	for _, v := range values {
		list = append(list, &kgo.Record{Partition: partition, Value: []byte(v), Timestamp: time.Now().Add(time.Duration(millis) * time.Millisecond)})
	}
	f.must(f.producer.ProduceSync(f.Context(), list...).FirstErr())
}

func (f *fixture) deleteRecords(partition int32, before int64) {
	f.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("t", partition, before, -1)
	deleted, err := f.adm.DeleteRecords(f.Context(), offsets)
	f.must(err)
	f.must(deleted.Error())
}

func (f *fixture) filter(substring, expression string) *filter.Filter {
	f.Helper()
	result, err := filter.New(substring, expression, nil)
	f.must(err)
	return result
}

func (f *fixture) position(text string) *admin.Position {
	f.Helper()
	p, err := admin.ParsePosition(text, time.Now())
	f.must(err)
	return &p
}

func (f *fixture) run(q Query) *Result {
	f.Helper()
	q.Topic = "t"
	result, err := Run(f.Context(), f.brokers, q, nil)
	f.must(err)
	if result.Complete != (result.Stopped == "") || (result.Cursor == "") != (result.Complete || result.Stopped == StoppedGaps) {
		f.Fatalf("inconsistent result: complete %t, stopped %q, cursor %q", result.Complete, result.Stopped, result.Cursor)
	}
	return result
}

// all continues a search to its end. It returns the last result with the records, gaps and counts of all pages. between,
// if not nil, runs after each page.
func (f *fixture) all(q Query, between func(*Result)) (sum *Result, pages int) {
	f.Helper()
	for sum = new(Result); ; {
		page := f.run(q)
		pages++
		if between != nil {
			between(page)
		}
		if page.Cursor != "" && page.Cursor == q.Cursor {
			f.Fatalf("page %d made no progress: stopped %q, gaps %v", pages, page.Stopped, page.Gaps)
		}
		page.Records, page.Gaps = append(sum.Records, page.Records...), append(sum.Gaps, page.Gaps...)
		page.Scanned, page.Failed, page.Bytes = sum.Scanned+page.Scanned, sum.Failed+page.Failed, sum.Bytes+page.Bytes
		if sum, q.Cursor = page, page.Cursor; q.Cursor == "" {
			return sum, pages
		}
	}
}

func values(list []*kgo.Record) string {
	var texts []string
	for _, r := range list {
		texts = append(texts, string(r.Value))
	}
	return strings.Join(texts, " ")
}

// want checks the values of a result, and why it has stopped.
func (f *fixture) want(result *Result, records, stopped string, gaps ...string) {
	f.Helper()
	if got := values(result.Records); got != records || result.Stopped != stopped || fmt.Sprint(result.Gaps) != fmt.Sprint(gaps) {
		f.Errorf("got %q, stopped %q, gaps %v\nwant %q, stopped %q, gaps %v", got, result.Stopped, result.Gaps, records, stopped, gaps)
	}
}
