// Command quotas sends the same load to gregor and to a real Kafka concurrently, as a client that ignores
// throttle_time_ms, and compares how they enforce quotas.
//
//	quotas GREGOR KAFKA
//
// Both brokers need a topic "quotas" and the default quota windows. The checks send only a few requests a second, so
// they also pass on a slow machine.
package main

import (
	"context"
	"fmt"
	"log"
	"math"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: quotas GREGOR KAFKA")
	}
	g, k := both(server.precedence) // runs alone, because it affects all clients
	report(g == k && g == 8, "precedence: %d of eight entities applied in order, Kafka %d", g, k)
	var wg sync.WaitGroup
	for _, l := range loads {
		wg.Go(func() {
			g, k := both(l.steadyRate)
			report(max(math.Abs(g-l.limit), math.Abs(g-k)) <= l.limit/10, "%s=%v: %.1f a second, Kafka %.1f", l.key, l.limit, g, k)
		})
	}
	for name, f := range map[string]func(server) time.Duration{"produce": server.produceThrottle, "fetch": server.fetchThrottle, "request": server.requestThrottle, "mutation": server.mutationThrottle} {
		wg.Go(func() {
			g, k := both(f)
			report(g > 0 && k > 0 && (g-k).Abs() <= time.Second, "%s: throttle time %v and muted for that long, Kafka %v", name, g, k)
		})
	}
	ours, theirs := both(server.changes)
	report(ours && theirs, "changes apply to an open connection: %v, Kafka %v", ours, theirs)
	compareRejections()
	wg.Wait()
}

func both[T any](f func(server) T) (gregor, kafka T) {
	var wg sync.WaitGroup
	wg.Go(func() { gregor = f(server(os.Args[1])) })
	wg.Go(func() { kafka = f(server(os.Args[2])) })
	wg.Wait()
	return gregor, kafka
}

func report(ok bool, format string, args ...any) {
	fmt.Println(map[bool]string{true: "ok  ", false: "FAIL"}[ok], fmt.Sprintf(format, args...))
}

// eventually polls f, because Kafka acknowledges a quota change before it takes effect.
func eventually(f func() bool) bool {
	for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if f() {
			return true
		}
	}
	return false
}

// A server is the address of a broker.
type server string

// dial returns a connection from 127.0.0.host.
func (s server) dial(clientID string, host byte) *peer.Client {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}
	return peer.New(peer.Options{ClientID: clientID, Timeout: time.Minute, Dial: func(ctx context.Context) (net.Conn, error) { return d.DialContext(ctx, "tcp", string(s)) }})
}

// call sends a request with a version that still uses topic names.
func call(c *peer.Client, req kmsg.Request) kmsg.Response {
	resp, err := c.Request(context.Background(), req, min(req.MaxVersion(), 12))
	if err != nil {
		log.Fatalf("%T: %v", req, err)
	}
	return resp
}

// once sends a request on a new connection.
func (s server) once(clientID string, req kmsg.Request) kmsg.Response {
	c := s.dial(clientID, 1)
	defer c.Close()
	return call(c, req)
}

func throttleOf(resp kmsg.Response) time.Duration {
	ms, _ := resp.(kmsg.ThrottleResponse).Throttle()
	return time.Duration(ms) * time.Millisecond
}

// alter sets a quota for an entity such as "user=alice client-id", or removes it if value is 0. It returns the broker's
// error, or "".
func (s server) alter(entity, key string, value float64) string {
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value, Remove: value == 0}}}
	for part := range strings.FieldsSeq(entity) {
		e := kmsg.AlterClientQuotasRequestEntryEntity{Type: part}
		if kind, name, ok := strings.Cut(part, "="); ok {
			e.Type, e.Name = kind, &name
		}
		entry.Entity = append(entry.Entity, e)
	}
	got := s.once("admin", &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}).(*kmsg.AlterClientQuotasResponse).Entries[0]
	if got.ErrorCode == 0 {
		return ""
	}
	return fmt.Sprint(got.ErrorCode, " ", *got.ErrorMessage)
}

const batchSize = 10_000

// produce returns a request of about batchSize bytes.
func produce() kmsg.Request {
	b := record.NewBuilder(record.BuilderOptions{})
	if err := b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: make([]byte, batchSize-120)}); err != nil {
		log.Fatal(err)
	}
	return &kmsg.ProduceRequest{Acks: 1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{Topic: "quotas", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}}}}
}

// fetch returns a request for the first batch, which has about batchSize bytes.
func fetch() kmsg.Request {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "quotas", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// create returns a validate-only request, which counts against the quota but creates nothing.
func create(partitions int32) kmsg.Request {
	return &kmsg.CreateTopicsRequest{ValidateOnly: true, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: partitions, ReplicationFactor: 1}}}
}
