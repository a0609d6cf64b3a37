package clients

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

const mappedPort = "localhost:29092"

// A route opens a connection to a node.
type route func(context.Context) (net.Conn, error)

// container starts one broker with a cluster ID. All of them advertise the same address.
func container(t *testing.T, clusterID string, options ...gregortest.Option) route {
	c := gregortest.NewCluster(t, 1, append(options, func(o *gregor.Options) { o.ClusterID = clusterID })...)
	return func(ctx context.Context) (net.Conn, error) { return c.Dial(ctx, "tcp", c.Addrs()[0]) }
}

const firstID, secondID = "5L6g3nShT-eMCtK--X86sw", "MkU3OEVBNTcwNTJENDM2Qg"

// mapped returns the settings for a broker behind mappedPort, whose advertised address leads to elsewhere.
func mapped(named, elsewhere route) admin.Brokers {
	return admin.Brokers{Addresses: []string{mappedPort}, Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
		if address == mappedPort {
			return named(ctx)
		}
		return elsewhere(ctx)
	}}
}

// withoutHistory makes a node report no history, like Apache Kafka and earlier releases.
func withoutHistory(to route) route {
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := to(ctx)
		return tagHider{conn}, err
	}
}

type tagHider struct{ net.Conn }

func (c tagHider) Write(frame []byte) (int, error) {
	if int16(binary.BigEndian.Uint16(frame[4:])) == kmsg.ApiVersions.Int16() {
		frame = bytes.ReplaceAll(frame, binary.AppendUvarint(nil, extension.HistorySummaryTag), binary.AppendUvarint(nil, 9999))
	}
	return c.Conn.Write(frame)
}

func wantConnectError(t *testing.T, b admin.Brokers, parts ...string) {
	t.Helper()
	began := time.Now()
	client, err := admin.Connect(t.Context(), b)
	if err == nil {
		client.Close()
		t.Fatalf("connected, want %q", parts)
	}
	for _, part := range append(parts, mappedPort, "advertised.listeners") {
		if !strings.Contains(err.Error(), part) || time.Since(began) > 6*time.Second {
			t.Errorf("got %q after %v, want %q", err, time.Since(began), part)
		}
	}
}

// topicsThrough returns the topics that the advertised address has.
func topicsThrough(t *testing.T, client *kgo.Client) (string, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client.Broker(1))
	if err != nil {
		return "", err
	}
	var names []string
	for _, topic := range resp.Topics {
		names = append(names, *topic.Topic)
	}
	return strings.Join(names, " "), nil
}

func openWithTopic(t *testing.T, b admin.Brokers, topic string) *kgo.Client {
	t.Helper()
	client, err := b.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	return client
}

func TestAdvertisedAddressLeadsElsewhere(t *testing.T) {
	for name, options := range map[string][]gregortest.Option{"plaintext": nil, "sasl": {
		gregortest.Set("listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT"), gregortest.Set("inter.broker.listener.name=PLAINTEXT"),
		gregortest.Set("sasl.enabled.mechanisms=PLAIN"),
		gregortest.Set("listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a=b;"),
	}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				named, twin, other := container(t, firstID, options...), container(t, firstID, options...), container(t, secondID, options...)
				between := func(named, elsewhere route) admin.Brokers {
					b := mapped(named, elsewhere)
					if options != nil {
						b.Credentials = &admin.Credentials{Mechanism: "PLAIN", User: "a", Secret: security.Hide("b")}
					}
					return b
				}
				wantConnectError(t, between(named, twin), "broker1:9092", "another cluster", "history ID", "--tunnel")
				wantConnectError(t, between(named, other), "broker1:9092", secondID)
				wantConnectError(t, between(withoutHistory(named), withoutHistory(other)), secondID)
				wantConnectError(t, between(named, withoutHistory(twin)), "runs other software")
				wantConnectError(t, between(withoutHistory(named), twin), "runs other software")
				openWithTopic(t, between(named, named), "a")
				openWithTopic(t, between(withoutHistory(named), withoutHistory(named)), "b")

				tunnel := between(named, twin)
				tunnel.Tunnel = true
				if topics, err := topicsThrough(t, openWithTopic(t, tunnel, "c")); len(topics) != len("a b c") {
					t.Errorf("the tunnel leads to the topics %q: %v", topics, err)
				}
			})
		})
	}
}

func TestAdvertisedAddressLeadsNowhere(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		named := container(t, firstID)
		refused := mapped(named, func(context.Context) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		})
		wantConnectError(t, refused, "broker1:9092", "refused", "--tunnel")
		wantConnectError(t, mapped(named, func(ctx context.Context) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}), "broker1:9092", "no response within 5s")

		refused.Diagnosing = true
		client, err := admin.Connect(t.Context(), refused)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		h, err := client.ProbeHealth(t.Context(), admin.DefaultProbeTimeout)
		if err != nil || h.Healthy() {
			t.Fatalf("got %+v, %v", h, err)
		}
		for _, p := range h.Problems {
			if !strings.Contains(p.Message+p.Detail, "advertised.listeners") {
				t.Errorf("a problem has the wrong cause: %s", p.Message)
			}
		}
	})
}

// A console outlives the containers behind its addresses.
func TestContainersChangeUnderAClient(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		first, second := container(t, firstID), container(t, firstID)
		openWithTopic(t, mapped(second, second), "second")
		var named, elsewhere atomic.Value
		named.Store(first)
		elsewhere.Store(first)
		current := func(v *atomic.Value) route {
			return func(ctx context.Context) (net.Conn, error) { return v.Load().(route)(ctx) }
		}
		client := openWithTopic(t, mapped(current(&named), current(&elsewhere)), "first")

		elsewhere.Store(second)
		time.Sleep(5 * time.Minute) // until the idle connections are closed
		if topics, err := topicsThrough(t, client); err == nil || !strings.Contains(err.Error(), "another cluster") {
			t.Errorf("after a change of the advertised address: got %q, %v", topics, err)
		}
		named.Store(second)
		if topics, err := topicsThrough(t, client); topics != "second" {
			t.Errorf("after a change of both addresses: got %q, %v", topics, err)
		}
	})
}

func TestAdvertisedAddressesOfSeveralBrokers(t *testing.T) {
	withCluster(t, 3, "", func(f *fixture) {
		addrs := f.cluster.Addrs()
		node := func(i int) route {
			return func(ctx context.Context) (net.Conn, error) { return f.cluster.Dial(ctx, "tcp", addrs[i]) }
		}
		tunnel := mapped(node(0), node(0))
		tunnel.Tunnel = true
		wantConnectError(f.T, tunnel, "--tunnel reaches only one broker")

		// During an upgrade, only some brokers report the history.
		b := f.brokers("")
		b.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == addrs[0] {
				return node(0)(ctx)
			}
			return withoutHistory(node(1))(ctx)
		}
		client, err := b.Open(f.Context())
		f.must(err)
		defer client.Close()
		_, err = kmsg.NewPtrMetadataRequest().RequestWith(f.Context(), client.Broker(2))
		f.must(err)
		_, err = kmsg.NewPtrMetadataRequest().RequestWith(f.Context(), client.Broker(3))
		if err == nil || !strings.Contains(err.Error(), "leads to another broker") {
			f.Errorf("the address of broker 3 leads to broker 2: got %v", err)
		}
	})
}
