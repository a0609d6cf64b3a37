package bundle

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func optionsFor(c *gregortest.Cluster) Options {
	return Options{Brokers: admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial}, ContactTimeout: 5 * time.Second}
}

// collect writes an archive within a timeout. It checks that the archive has the returned manifest, and exactly its files.
func collect(t *testing.T, o Options, timeout time.Duration) (*Manifest, fs.FS) {
	t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	c, err := Connect(ctx, o)
	must(t, err)
	defer c.Close()
	var out bytes.Buffer
	m, err := c.Write(ctx, &out)
	must(t, err)
	if elapsed := time.Since(began); elapsed > timeout+time.Second {
		t.Errorf("took %v of virtual time, want at most %v", elapsed, timeout)
	}
	files, err := zip.NewReader(bytes.NewReader(out.Bytes()), int64(out.Len()))
	must(t, err)
	var names []string
	for _, f := range files.File {
		names = append(names, f.Name)
		if strings.HasSuffix(f.Name, ".json") && !json.Valid([]byte(read(t, files, f.Name))) {
			t.Errorf("%s is not valid JSON", f.Name)
		}
	}
	var stored Manifest
	must(t, json.Unmarshal([]byte(read(t, files, ManifestName)), &stored))
	if diff := cmp.Diff(m, &stored) + cmp.Diff(m.Files, slices.Sorted(slices.Values(names))); diff != "" {
		t.Errorf("-returned +stored:\n%s", diff)
	}
	return m, files
}

func read(t *testing.T, files fs.FS, path string) string {
	t.Helper()
	text, err := fs.ReadFile(files, path)
	must(t, err)
	return string(text)
}

func wantText(t *testing.T, files fs.FS, path, want string) {
	t.Helper()
	if got := read(t, files, path); !strings.Contains(got, want) {
		t.Errorf("%s: got %.500q, want it to contain %q", path, got, want)
	}
}

func wantGap(t *testing.T, m *Manifest, path, reason string) {
	t.Helper()
	if m.Complete || !slices.ContainsFunc(m.Missing, func(g Gap) bool { return g.Path == path && strings.Contains(g.Reason, reason) }) {
		t.Errorf("got %+v, want a gap at %s because of %q", m.Missing, path, reason)
	}
}

// The first bootstrap server is silent but stays unfenced, so the metadata keeps naming it.
func TestSilentBroker(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 3)
		client, err := admin.Connect(t.Context(), optionsFor(c).Brokers)
		must(t, err)
		defer client.Close()
		_, err = client.CreateTopics(t.Context(), admin.CreateOptions{Partitions: 3, ReplicationFactor: 3}, "orders")
		must(t, err)
		c.Cut(1, gregortest.Clients)
		defer c.Heal()

		m, files := collect(t, optionsFor(c), 15*time.Second)
		wantGap(t, m, "nodes/1/", "no response within 5s")
		wantGap(t, m, "cluster/log-dirs.json", "broker 1")
		wantGap(t, m, "nodes/2/heap.pprof", "embedded")
		wantText(t, files, "cluster/health.json", "broker 1")
		wantText(t, files, "cluster/topics.json", `"orders"`)
		wantText(t, files, "cluster/log-dirs.json", `"/data"`)
		wantText(t, files, "cluster/quorum.json", `"leader"`)
		wantText(t, files, "cluster/features.json", "metadata.version")
		wantText(t, files, "nodes/2/configs.json", "advertised.listeners")
		wantText(t, files, "nodes/3/metrics.txt", `topic="orders"`)
	})
}

func TestLostQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 3)
		c.Node(2).Kill()
		c.Node(3).Kill()
		time.Sleep(15 * time.Second)
		m, files := collect(t, optionsFor(c), 30*time.Second)
		wantGap(t, m, "cluster/quorum.json", "active controller")
		wantGap(t, m, "nodes/", "dedicated controllers")
		wantGap(t, m, "nodes/2/", "refused")
		wantText(t, files, "cluster/health.json", "no-controller")
		wantText(t, files, "nodes/1/health.json", `"ready":false`)

		m, files = collect(t, optionsFor(c), time.Second) // the timeout cuts requests off
		wantGap(t, m, "cluster/quorum.json", "no response in time")
		wantText(t, files, "nodes/1/metrics.txt", "gregor_")
		c.Start()
	})
}

// Only the bootstrap address works, and later one advertised address leads to another node.
func TestWrongAddresses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 2)
		routes := map[string]string{"bootstrap:1": c.Addrs()[0]}
		o := optionsFor(c)
		o.Brokers.Addresses = []string{"bootstrap:1"}
		o.Brokers.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if routes[address] == "" {
				return nil, &net.OpError{Op: "dial", Err: errors.New("no route")}
			}
			return c.Dial(ctx, network, routes[address])
		}
		m, files := collect(t, o, 30*time.Second)
		wantGap(t, m, "nodes/1/", "no route")
		wantText(t, files, "cluster/cluster.json", c.Addrs()[1])

		routes[c.Addrs()[0]], routes[c.Addrs()[1]] = c.Addrs()[0], c.Addrs()[0]
		m, _ = collect(t, o, 30*time.Second)
		wantGap(t, m, "nodes/2/metrics.txt", "leads to node 1")
	})
}

func TestMissingPermissions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, 1, gregortest.Set("allow.everyone.if.no.acl.found=true"), gregortest.Set("authorizer.class.name="+config.StandardAuthorizer))
		client, err := admin.Connect(t.Context(), optionsFor(c).Brokers)
		must(t, err)
		defer client.Close()
		_, err = client.CreateTopics(t.Context(), admin.CreateOptions{Partitions: 1, ReplicationFactor: 1}, "hidden")
		must(t, err)
		for _, denied := range [][2]string{{"describe", "topic:*"}, {"alter", "cluster"}} {
			list, err := admin.ParseBindings("ANONYMOUS", denied[0], denied[1])
			must(t, err)
			list[0].Host, list[0].Permission = acl.Wildcard, acl.Deny
			must(t, client.AddACL(t.Context(), list[0]))
		}
		m, files := collect(t, optionsFor(c), 30*time.Second)
		wantGap(t, m, "cluster/topics.json", "Describe on topic:*")
		for _, file := range items {
			if file.name != "cpu.pprof" { // not requested
				path := "nodes/1/" + file.name
				wantGap(t, m, path, "Alter on the cluster")
				if _, err := fs.Stat(files, path); err == nil {
					t.Errorf("%s is in the archive", path)
				}
			}
		}
	})
}

// A full disk must not yield an archive, and an item that is too large must not look complete.
func TestLimits(t *testing.T) {
	compress := func(text string) []byte {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		io.WriteString(z, text)
		z.Close()
		return b.Bytes()
	}
	a := &archive{zip: zip.NewWriter(io.Discard)}
	a.addCompressed("long", compress(strings.Repeat("x", lineBytesMax+1)), copyRedacted)
	a.addCompressed("cut", compress(strings.Repeat("line\n", 1000))[:30], copyProfile)
	a.addCompressed("garbage", []byte("this is not compressed"), copyProfile)
	m, err := a.finish()
	must(t, err)
	wantGap(t, m, "long", "too long")
	wantGap(t, m, "cut", "unexpected EOF")
	wantGap(t, m, "garbage", "cannot decompress")

	reader, full := io.Pipe()
	reader.Close()
	a = &archive{zip: zip.NewWriter(full)}
	a.addJSON("a", 1, nil)
	if _, err := a.finish(); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v, want the error of the output", err)
	}
}
