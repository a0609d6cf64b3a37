package locks

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/config"
)

const partitions = 128

type load struct {
	name         string
	nodes, bytes int
	restricted   bool // with ACLs, and quotas that all clients share
	options      []kgo.Opt
}

// BenchmarkDistinctPartitions gives each partition a producer and a consumer with their own connections. An operation is one
// record that is produced and consumed. The mutex and block profiles leave out startup and shutdown.
func BenchmarkDistinctPartitions(b *testing.B) {
	for _, l := range []load{
		{name: "plain", nodes: 1, bytes: 100, options: []kgo.Opt{kgo.DisableIdempotentWrite()}},
		{name: "sessionless", nodes: 1, bytes: 100, options: []kgo.Opt{kgo.DisableFetchSessions()}},
		{name: "restricted", nodes: 1, bytes: 100, restricted: true},
		{name: "zstd", nodes: 1, bytes: 4000, options: []kgo.Opt{kgo.ProducerBatchCompression(kgo.ZstdCompression())}},
		{name: "large", nodes: 1, bytes: 70_000},
		{name: "replicated", nodes: 3, bytes: 100},
	} {
		b.Run(l.name, l.run)
	}
}

func (l load) run(b *testing.B) {
	setProfiling(0)
	seeds := l.startNodes(b)
	connect := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(append([]kgo.Opt{
			kgo.SeedBrokers(seeds...), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100 * time.Millisecond), kgo.ProducerLinger(0),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		}, options...)...)
		must(b, err)
		b.Cleanup(client.Close)
		return client
	}
	l.prepare(b, kadm.NewClient(connect()))
	clients := make([]*kgo.Client, partitions)
	for i := range clients {
		own := map[string]map[int32]kgo.Offset{"t": {int32(i): kgo.NewOffset().AtStart()}}
		clients[i] = connect(append(l.options, kgo.ConsumePartitions(own))...)
	}
	l.exchange(b, clients, 2*partitions)
	b.ResetTimer()
	setProfiling(1)
	l.exchange(b, clients, b.N)
	setProfiling(0)
	b.StopTimer()
}

func setProfiling(rate int) {
	runtime.SetMutexProfileFraction(rate)
	runtime.SetBlockProfileRate(rate)
}

// exchange divides the records among the clients. Each waits until it has consumed a record before it produces the next.
func (l load) exchange(b *testing.B, clients []*kgo.Client, records int) {
	var all sync.WaitGroup
	value := make([]byte, l.bytes)
	for i, client := range clients {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(b.Context(), 10*time.Minute) // a shared context would be a shared lock
			defer cancel()
			for n := i; n < records; n += len(clients) {
				err := client.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: int32(i), Value: value}).FirstErr()
				for received := 0; err == nil && received == 0; {
					fetches := client.PollFetches(ctx)
					received, err = fetches.NumRecords(), fetches.Err()
				}
				if err != nil {
					b.Errorf("partition %d: %v", i, err)
					return
				}
			}
		})
	}
	all.Wait()
}

func (l load) startNodes(b *testing.B) (addresses []string) {
	var voters []string
	free := freeAddresses(b, 2*l.nodes)
	addresses, controllers := free[:l.nodes], free[l.nodes:]
	for i, address := range controllers {
		voters = append(voters, fmt.Sprint(i+1, "@", address))
	}
	var all sync.WaitGroup
	errs := make([]error, l.nodes)
	for i := range l.nodes {
		o := gregor.Options{DataDir: b.TempDir(), Logger: slog.New(slog.DiscardHandler), Set: []string{
			fmt.Sprint("node.id=", i+1), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			"controller.quorum.voters=" + strings.Join(voters, ","), "listeners=PLAINTEXT://" + addresses[i] + ",CONTROLLER://" + controllers[i],
		}}
		if l.restricted {
			o.Set = append(o.Set, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
		}
		var node *gregor.Broker
		all.Go(func() { node, errs[i] = gregor.Start(b.Context(), o) })
		b.Cleanup(func() {
			if node != nil {
				must(b, node.Close(context.Background()))
			}
		})
	}
	all.Wait()
	must(b, cmp.Or(errs...))
	return addresses
}

func freeAddresses(b *testing.B, count int) (addresses []string) {
	for range count {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must(b, err)
		defer listener.Close()
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses
}

// prepare creates the topic, and any ACL and quotas. The quotas are too high to throttle.
func (l load) prepare(b *testing.B, admin *kadm.Client) {
	_, err := admin.CreateTopic(b.Context(), partitions, int16(l.nodes), nil, "t")
	must(b, err)
	if !l.restricted {
		return
	}
	acls, err := admin.CreateACLs(b.Context(), kadm.NewACLs().Allow("User:ANONYMOUS").Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll))
	must(b, err)
	quotas, err := admin.AlterClientQuotas(b.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e12}, {Key: "consumer_byte_rate", Value: 1e12}, {Key: "request_percentage", Value: 1e6}},
	}})
	must(b, err)
	must(b, cmp.Or(acls[0].Err, quotas[0].Err))
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
