//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A client is a producer and a group consumer of one library. Its methods do not wait.
type client interface {
	produce(order)
	consume(group string, topics ...string)
}

// An order describes records to produce. Their values are JSON events that begin with the time at which they are due.
type order struct {
	topic      string
	partitions int // the records go to that many partitions in turn; 0 leaves the choice to the library
	rate       int // per second; 0 means as fast as possible
	count      int
	codecs     []string // one producer for each takes the records in turn; "default" sets no codec
}

// An observer is told of each record, with the time since it was due. The calls may be concurrent.
type observer struct {
	produced, consumed func(topic string, partition int32, latency time.Duration)
}

// A library starts a client that runs until ctx ends.
type library func(ctx context.Context, s *clientSite, o observer) client

// The JVM's options keep it from competing with the brokers for the CPU.
var (
	javaProgram       = programSource{"java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC", "Load.java", "Kafka's jars in CLASSPATH"}
	librdkafkaProgram = programSource{"python3", "load.py", "the Python package confluent-kafka"}
	kafkaJSProgram    = programSource{"node", "load.cjs", "kafkajs in NODE_PATH"}
)

// libraries are the clients that a measurement can run. The tuned ones have the timeouts that docs/failover.md suggests.
var libraries = map[string]library{
	"java":                  javaProgram.with(),
	"java-tuned":            javaProgram.with("request.timeout.ms=4000", "socket.connection.setup.timeout.ms=2000", "socket.connection.setup.timeout.max.ms=2000"),
	"librdkafka":            librdkafkaProgram.with(),
	"librdkafka-idempotent": librdkafkaProgram.with("enable.idempotence=true"),
	"librdkafka-tuned":      librdkafkaProgram.with("socket.timeout.ms=4000", "socket.connection.setup.timeout.ms=2000"),
	"kafkajs":               kafkaJSProgram.with(),
	"kafkajs-tuned":         kafkaJSProgram.with("requestTimeout=6000"),
	"franz-go":              franzWith(),
	"franz-go-tuned":        franzWith(kgo.ProduceRequestTimeout(3*time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.FetchMaxWait(time.Second), kgo.DialTimeout(time.Second)),
	"sarama":                saramaWith(0),
	"sarama-tuned":          saramaWith(4 * time.Second),
}

// A clientSite has what the clients of one cluster share.
type clientSite struct {
	*cluster
	servers    []string
	caFile     string      // "" without TLS
	tls        *tls.Config // nil without TLS
	events     []string    // JSON objects without their opening brace
	eventsFile string

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// newClientSite prepares clients. They use TLS if the cluster has a listener for it.
func newClientSite(c *cluster) *clientSite {
	s := &clientSite{cluster: c, caFile: c.caFile, events: makeEvents(), eventsFile: filepath.Join(c.dir, "events")}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	c.must(os.WriteFile(s.eventsFile, []byte(strings.Join(s.events, "\n")+"\n"), 0o644))
	first := int32(0)
	if s.caFile != "" {
		ca, err := os.ReadFile(s.caFile)
		c.must(err)
		first, s.tls = tlsPorts, &tls.Config{RootCAs: x509.NewCertPool()}
		s.tls.RootCAs.AppendCertsFromPEM(ca)
	}
	for node := range c.size {
		s.servers = append(s.servers, address(first+node+1))
	}
	return s
}

func (s *clientSite) start(name string, o observer) client { return libraries[name](s.ctx, s, o) }

// close stops all clients.
func (s *clientSite) close() {
	s.cancel()
	s.running.Wait()
}

// makeEvents returns orders of a shop, of about 450 bytes each.
func makeEvents() (events []string) {
	r := rand.New(rand.NewPCG(1, 1))
	oneOf := func(list ...string) string { return list[r.IntN(len(list))] }
	for range 30_000 {
		var items []string
		for range 2 + r.IntN(6) {
			items = append(items, fmt.Sprintf(`{"sku":"SKU-%d","quantity":%d,"price":%.2f,"currency":"EUR"}`, r.IntN(5000), 1+r.IntN(5), 100*r.Float64()))
		}
		events = append(events, fmt.Sprintf(`"id":"%016x%016x","type":%q,"customer":{"id":%d,"country":%q},"items":[%s]}`, r.Uint64(), r.Uint64(),
			oneOf("order.created", "order.paid", "order.shipped"), r.IntN(1e6), oneOf("DE", "US", "BR", "JP"), strings.Join(items, ",")))
	}
	return events
}

// eventValue returns the value of a record. The programs in clients use the same format.
func eventValue(due time.Time, event string) []byte {
	return fmt.Appendf(nil, `{"due":%d,%s`, due.UnixMicro(), event)
}

// dueOf returns the time in the result of eventValue.
func dueOf(value []byte) time.Time {
	micros, _ := strconv.ParseInt(string(value[7:23]), 10, 64)
	return time.UnixMicro(micros)
}
