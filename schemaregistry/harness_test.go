package schemaregistry_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/registrytest"
	"github.com/gregor-kafka/gregor/schemaregistry"
)

// The tests that need several nodes are in internal/testkit/clustertest.

const (
	schemasTopic = "_schemas"

	protobuf, jsonSchema = registrytest.Protobuf, registrytest.JSON

	noListener = "gregor.registry.listener="
)

var schema, numbered = registrytest.Schema, registrytest.Numbered

// A node is a single broker in memory, on virtual time. It embeds a client of its registry.
type node struct {
	*testing.T
	registrytest.Client
	cluster  *cluster.Cluster
	unlinked bool     // the next startup does not use schemaregistry.Listen
	users    []string // for Options.AddSCRAM
}

// withStoppedNode runs a test that starts the node itself.
func withStoppedNode(t *testing.T, test func(*node)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n := &node{T: t}
		n.cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			o := gregor.Options{Set: env.Settings, FS: env.FS, Network: env.Network, Logger: env.Logger, AddSCRAM: n.users}
			if !n.unlinked {
				schemaregistry.Listen("")(&o)
			}
			return gregor.Start(ctx, o)
		})
		// The client uses a forwarded port of its own machine, so it may send passwords without TLS.
		n.Client = registrytest.New(t, "http://localhost:8081", func(ctx context.Context, network, _ string) (net.Conn, error) {
			return n.cluster.Dial(ctx, network, "n1:8081")
		})
		test(n)
	})
}

// withNode runs a test on a node with an empty registry.
func withNode(t *testing.T, test func(*node)) {
	withStoppedNode(t, func(n *node) {
		n.start()
		test(n)
	})
}

// tryStart starts or restarts the node.
func (n *node) tryStart(settings ...string) error {
	n.cluster.Stop(1)
	n.cluster.Configure(append([]string{
		"listeners=PLAINTEXT://n1:9092", "gregor.registry.listener=n1:8081", "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0",
		"log.cleaner.backoff.ms=500",
	}, settings...), 1)
	return n.cluster.TryStart(1)
}

func (n *node) start(settings ...string) {
	n.Helper()
	n.check(n.tryStart(settings...))
}

func (n *node) check(err error) {
	n.Helper()
	n.cluster.Must(err)
}

// wantText checks that a value, when printed, contains the texts.
func (n *node) wantText(got any, texts ...string) {
	n.Helper()
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(got), text) {
			n.Errorf("got %.1000v, want it to contain %q", got, text)
		}
	}
}

// withAdmin runs a Kafka admin request on a new connection, which no restart has broken.
func (n *node) withAdmin(request func(*kadm.Client) error) error {
	client := n.cluster.Client()
	defer client.Close()
	return request(kadm.NewClient(client))
}

// tryCreate creates a topic with configs of the form key=value.
func (n *node) tryCreate(name string, partitions int32, configs ...string) error {
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	return n.withAdmin(func(a *kadm.Client) error {
		created, err := a.CreateTopic(n.Context(), partitions, 1, values, name)
		if err != nil {
			return fmt.Errorf("%w: %s", err, created.ErrMessage)
		}
		return nil
	})
}

// tryAlter sets configs of the form key=value for a topic, or for the cluster if name is empty.
func (n *node) tryAlter(name string, configs ...string) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
	if name == "" {
		resource.ResourceType = kmsg.ConfigResourceTypeBroker
	}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	resp := n.cluster.Request(1, 9092, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
	time.Sleep(time.Second) // virtual time passes only after the broker has applied the change
	return kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// produce sends one batch. The error describes the rejected records too.
func (n *node) produce(name string, codec record.Codec, records ...record.Record) error {
	n.Helper()
	b := record.NewBuilder(record.BuilderOptions{Codec: codec})
	for i, r := range records {
		r.Offset, r.Timestamp = int64(i), time.Now().UnixMilli()
		n.check(b.Append(r))
	}
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}}}}
	p := n.cluster.Request(1, 9092, 9, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	err := kerr.ErrorForCode(p.ErrorCode)
	if p.ErrorMessage != nil {
		err = errors.Join(err, errors.New(*p.ErrorMessage))
	}
	for _, r := range p.ErrorRecords {
		err = errors.Join(err, fmt.Errorf("[%d] %s", r.RelativeOffset, *r.ErrorMessage))
	}
	return err
}

// stored returns the records of a topic with one partition whose log starts at offset 0.
func (n *node) stored(name string) (records []*kgo.Record) {
	n.Helper()
	for offset := int64(0); ; {
		req, wanted := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		wanted.FetchOffset, wanted.PartitionMaxBytes = offset, 1<<30
		req.Topics = []kmsg.FetchRequestTopic{{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
		p := &n.cluster.Request(1, 9092, 12, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, p, kgo.DefaultDecompressor(), nil)
		n.check(fetched.Err)
		if next == offset {
			return records
		}
		records, offset = append(records, fetched.Records...), next
	}
}

// withoutWrites checks that the requests of a function leave _schemas unchanged.
func (n *node) withoutWrites(requests func()) {
	n.Helper()
	n.Must("PUT /config/withoutWrites", `{"compatibility":"NONE"}`) // the registry writes its first checkpoint by now
	before := len(n.stored(schemasTopic))
	requests()
	if added := n.stored(schemasTopic)[before:]; len(added) > 0 {
		n.Errorf("%d records were written, the first with the key %s", len(added), added[0].Key)
	}
}

// awaitHealth waits until "gregor cluster health" has a result, and prints a text.
func (n *node) awaitHealth(healthy bool, text string) {
	n.Helper()
	client, err := admin.Connect(n.Context(), admin.Brokers{Addresses: n.cluster.Addrs(), Dial: n.cluster.Dial})
	n.check(err)
	defer client.Close()
	n.cluster.Poll(time.Second, time.Minute, func() error {
		h, err := client.Health(n.Context())
		if err != nil {
			return err
		}
		if out := render.Health(h); h.Healthy() != healthy || !strings.Contains(out, text) {
			return fmt.Errorf("health: got %v and %q, want %v and %q", h.Healthy(), out, healthy, text)
		}
		return nil
	})
}

// avroRecord returns the text of the Avro record R in canonical form.
func avroRecord(fields ...string) string {
	return `{"type":"record","name":"R","fields":[` + strings.Join(fields, ",") + `]}`
}

// Fields for avroRecord.
const (
	fieldA         = `{"name":"a","type":"int"}`
	optionalFieldB = `{"name":"b","type":["null","string"],"default":null}`
	requiredFieldB = `{"name":"b","type":["null","string"]}`
)

// refersTo returns the member of a request with one reference.
func refersTo(name, subject string, version int) string {
	return fmt.Sprintf(`"references":[{"name":%q,"subject":%q,"version":%d}]`, name, subject, version)
}
