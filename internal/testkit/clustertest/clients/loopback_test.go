package clients

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/gregor-kafka/gregor/gregortest/loopback"
)

// produceOrder writes one record to the topic orders.
func produceOrder(t *testing.T, addrs []string, opts ...kgo.Opt) (*kgo.Record, error) {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addrs...), kgo.DefaultProduceTopic("orders"),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.DisableIdempotentWrite())...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return client.ProduceSync(ctx, kgo.StringRecord("one book")).First()
}

func loopbackTLS(t *testing.T, c *loopback.Cluster, withCertificate bool) kgo.Opt {
	ca, err := os.ReadFile(c.CAFile())
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	if withCertificate {
		certificate, err := tls.LoadX509KeyPair(c.ClientCertFile(), c.ClientCertFile())
		if err != nil {
			t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return kgo.DialTLSConfig(config)
}

func TestLoopbackNodesKeepTheirIDsAddressesAndData(t *testing.T) {
	t.Parallel()
	c := loopback.NewCluster(t, loopback.Options{NodeIDs: []int{0, 5, 9}, Topics: map[string]int{"orders": 1}})
	if _, err := produceOrder(t, c.Addrs()); err != nil {
		t.Fatal(err)
	}
	c.Stop(0, 5, 9)
	c.Start(0, 5, 9)
	if r, err := produceOrder(t, c.Addrs()[2:]); err != nil || r.Offset != 1 {
		t.Errorf("after the restart: got %+v, %v, want offset 1", r, err)
	}
}

func TestLoopbackListenersUsersAndACLs(t *testing.T) {
	t.Parallel()
	const password = `a "pass\word", with=signs;`
	c := loopback.NewCluster(t, loopback.Options{
		Nodes:     2,
		Listeners: []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"},
		Users:     map[string]string{"alice": password, "bob@example.org": "pencil"},
		ACLs:      []string{"alice write topic:ord*", "CN=client write topic:orders", "bob@example.org all topic:*", "deny bob@example.org write topic:orders"},
		Topics:    map[string]int{"orders": 2},
	})
	f := func(listener string, want error, opts ...kgo.Opt) {
		t.Helper()
		if _, err := produceOrder(t, c.ListenerAddrs(listener), opts...); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", listener, err, want)
		}
	}
	f("PLAINTEXT", kerr.TopicAuthorizationFailed)
	f("SSL", kerr.TopicAuthorizationFailed, loopbackTLS(t, c, false))
	f("SSL", nil, loopbackTLS(t, c, true))
	f("SASL_PLAINTEXT", nil, kgo.SASL(plain.Auth{User: "alice", Pass: password}.AsMechanism()))
	f("SASL_PLAINTEXT", nil, kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism()))
	f("SASL_SSL", nil, loopbackTLS(t, c, false), kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha512Mechanism()))
	f("SASL_PLAINTEXT", kerr.TopicAuthorizationFailed, kgo.SASL(plain.Auth{User: "bob@example.org", Pass: "pencil"}.AsMechanism()))
}

// The test configures its own security with Kafka's keys, and has no user that could create the topic.
func TestLoopbackTopicsInAClusterThatSettingsSecure(t *testing.T) {
	t.Parallel()
	c := loopback.NewCluster(t, loopback.Options{
		Nodes:  2,
		Topics: map[string]int{"orders": 1},
		Settings: map[string]string{
			"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms":        "PLAIN",
			"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users":                    "User:alice",

			"listener.name.plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="pencil";`,
		},
	})
	if _, err := produceOrder(t, c.Addrs(), kgo.SASL(plain.Auth{User: "alice", Pass: "pencil"}.AsMechanism())); err != nil {
		t.Error(err)
	}
}
