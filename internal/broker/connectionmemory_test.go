package broker

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// The test does not run beside others, and its clients keep only their sockets, so the heap grows by the broker's side.
func TestConnectionMemory(t *testing.T) {
	const count = 100
	ca, err := certs.NewCA("ca")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"node"}})
	if err != nil {
		t.Fatal(err)
	}
	store := filepath.Join(t.TempDir(), "node.pem")
	if err := os.WriteFile(store, append(key, cert...), 0o600); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.CertPEM())

	for _, protocol := range []string{"PLAINTEXT", "SSL"} {
		b := start(t, t.TempDir(), "listeners=L://127.0.0.1:0", "listener.security.protocol.map=L:"+protocol, "ssl.keystore.type=PEM", "ssl.keystore.location="+store)
		account := b.pools.State.Account(statebudget.Connections)
		use := func(requests func(*wireClient)) {
			c := dial(t, b)
			if protocol == "SSL" {
				c.c = tls.Client(c.c, &tls.Config{RootCAs: roots, ServerName: "node", DynamicRecordSizingDisabled: true})
			}
			requests(c)
		}
		f := func(name string, requests func(*wireClient)) {
			use(requests) // fills caches
			heap, counted := heapInUse(), account.Used()
			for range count {
				use(requests)
			}
			measured, estimated := (heapInUse()-heap)/count, (account.Used()-counted)/count
			t.Logf("%s, %s: %d bytes, estimated %d", protocol, name, measured, estimated)
			// The runtime shrinks the stacks of idle goroutines, and keeps unused ones, so only a lower estimate is a fault.
			if estimated < measured*3/4 {
				t.Errorf("%s, %s: each takes %d bytes, but the estimate is %d", protocol, name, measured, estimated)
			}
		}
		use(func(c *wireClient) { c.create("t", 1) })
		f("admin client", func(c *wireClient) { call[*kmsg.MetadataResponse](c, 9, new(kmsg.MetadataRequest)) })
		f("consumer", func(c *wireClient) { c.fetch("t", 0) })
		f("producer", func(c *wireClient) { c.mustProduce("t", batchOfSize(t, 50_000)) })
	}
}
