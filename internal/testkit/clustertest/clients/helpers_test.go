package clients

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A fixture is an in-memory cluster on virtual time, with a Client that is connected to its first node.
type fixture struct {
	*testing.T
	cluster *gregortest.Cluster
	admin   *admin.Client
}

// withCluster runs test against a new cluster. settings is a space-separated list of key=value.
func withCluster(t *testing.T, nodes int, settings string, test func(*fixture)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		var options []gregortest.Option
		for setting := range strings.FieldsSeq("offsets.topic.num.partitions=1 transaction.state.log.num.partitions=1 " + settings) {
			options = append(options, gregortest.Set(setting))
		}
		f := &fixture{T: t, cluster: gregortest.NewCluster(t, nodes, options...)}
		f.admin = f.connect("")
		test(f)
	})
}

func (f *fixture) brokers(configFile string) admin.Brokers {
	return admin.Brokers{Addresses: f.cluster.Addrs()[:1], ConfigFile: configFile, Dial: f.cluster.Dial}
}

func (f *fixture) connect(configFile string) *admin.Client {
	f.Helper()
	c, err := admin.Connect(f.Context(), f.brokers(configFile))
	f.must(err)
	f.Cleanup(c.Close)
	return c
}

// kafka returns a franz-go client of the cluster.
func (f *fixture) kafka(opts ...kgo.Opt) *kgo.Client {
	f.Helper()
	c, err := f.brokers("").Open(f.Context(), append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	f.must(err)
	f.Cleanup(c.Close)
	return c
}

// settle waits until all brokers have applied the latest metadata and the client's metadata cache has expired.
func (f *fixture) settle() { time.Sleep(6 * time.Second) }

func (f *fixture) createTopic(name string, partitions int32, replicas int16) {
	f.Helper()
	_, err := f.admin.CreateTopics(f.Context(), admin.CreateOptions{Partitions: partitions, ReplicationFactor: replicas}, name)
	f.must(err)
	f.settle()
}

// produce writes n records of size bytes to partition 0, one per second and batch.
func (f *fixture) produce(topic string, n, size int) {
	f.Helper()
	producer := f.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	for range n {
		f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: topic, Value: make([]byte, size)}).FirstErr())
		time.Sleep(time.Second)
	}
}

func (f *fixture) describeTopic(name string) admin.Topic {
	f.Helper()
	f.settle()
	list, err := f.admin.DescribeTopics(f.Context(), name)
	f.must(err)
	return list[0]
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// equal compares two results. It treats nil and empty collections as equal.
func (f *fixture) equal(got, want any, opts ...cmp.Option) {
	f.Helper()
	if diff := cmp.Diff(want, got, append(opts, cmpopts.EquateEmpty())...); diff != "" {
		f.Errorf("-want +got:\n%s", diff)
	}
}

// fails checks that err contains text and, unless target is nil, that it matches target.
func (f *fixture) fails(err, target error, text string) {
	f.Helper()
	if err == nil || target != nil && !errors.Is(err, target) || !strings.Contains(err.Error(), text) {
		f.Errorf("got error %v, want %v with %q", err, target, text)
	}
}

// errorOf drops the result of an operation.
func errorOf[T any](_ T, err error) error { return err }
