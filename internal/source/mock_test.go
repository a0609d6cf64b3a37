package source

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// A mockSource is a source cluster on a simulated network. Broker N listens on bN:9092.
type mockSource struct {
	t       *testing.T
	network *memnet.Network
	tls     *tls.Config

	// mu is held while handle runs.
	mu       sync.Mutex
	versions map[kmsg.Key]int16 // the highest one; -1 for an API that is not served; the default is kmsg's highest
	brokers  map[int32]string   // the hosts in Metadata
	files    map[string]string  // of the mirror's broker
	requests []received

	// handle returns the response. It may fill and return resp, which has the right version and, for Metadata, the brokers.
	handle func(req kmsg.Request, resp kmsg.Response) wire.Message
}

type received struct {
	host string
	req  kmsg.Request
}

// rawBody is a response that kmsg cannot encode.
type rawBody []byte

func (r rawBody) AppendTo(b []byte) []byte { return append(b, r...) }

func newMockSource(t *testing.T, brokers int) *mockSource {
	m := &mockSource{t: t, network: new(memnet.Network), versions: map[kmsg.Key]int16{}, brokers: map[int32]string{}, files: map[string]string{}}
	m.handle = func(_ kmsg.Request, resp kmsg.Response) wire.Message { return resp }
	for id := 1; id <= brokers; id++ {
		m.brokers[int32(id)] = "b" + strconv.Itoa(id)
		m.listen("b" + strconv.Itoa(id))
	}
	return m
}

func (m *mockSource) listen(host string) {
	h := m.network.AddHost(host)
	l, err := h.Listen(m.t.Context(), "tcp", ":9092")
	if err != nil {
		m.t.Fatal(err)
	}
	var running sync.WaitGroup
	m.t.Cleanup(func() {
		h.Kill()
		running.Wait()
	})
	running.Go(func() {
		for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
			running.Go(func() { m.serve(host, nc) })
		}
	})
}

// secretDir is the only directory of Options.SecretDirs.
var secretDir, _ = filepath.Abs("/secrets")

func (m *mockSource) options(properties map[string]string) Options {
	return Options{
		Bootstrap: []string{"b1:9092"}, Properties: properties, ClientID: "mirror", SecretDirs: []string{secretDir},
		Dial: func(context.Context, string, string) (net.Conn, error) {
			m.t.Error("the network was used")
			return nil, net.ErrClosed
		},
		ReadFile: func(path string) ([]byte, error) {
			m.mu.Lock()
			defer m.mu.Unlock()
			if filepath.Dir(path) != secretDir {
				m.t.Errorf("%s was read", path)
			}
			if content, ok := m.files[filepath.Base(path)]; ok {
				return []byte(content), nil
			}
			return nil, fmt.Errorf("%s: %w", path, fs.ErrNotExist)
		},
	}
}

// connect returns a Cluster on the host "mirror". It can be called once.
func (m *mockSource) connect(o Options) *Cluster {
	o.Dial = m.network.AddHost("mirror").Dial
	c := New(o)
	m.t.Cleanup(c.Close)
	return c
}

func (m *mockSource) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// sent returns the requests of type R that the source has received.
func sent[R kmsg.Request](m *mockSource) (list []R) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.requests {
		if req, ok := r.req.(R); ok {
			list = append(list, req)
		}
	}
	return list
}

func (m *mockSource) serve(host string, nc net.Conn) {
	defer nc.Close()
	m.change(func() {
		if m.tls != nil {
			nc = tls.Server(nc, m.tls)
		}
	})
	for {
		var size [4]byte
		if _, err := io.ReadFull(nc, size[:]); err != nil {
			return
		}
		frame := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(nc, frame); err != nil {
			return
		}
		d := wire.NewDecoder(frame)
		req := kmsg.RequestForKey(d.Int16())
		req.SetVersion(d.Int16())
		out := int32To(make([]byte, 4), d.Int32())
		d.String(false)
		if req.IsFlexible() {
			d.SkipTags()
			out = append(out, 0)
		}
		body := d.Take(d.Len())
		if err := req.ReadFrom(body); err != nil || string(req.AppendTo(nil)) != string(body) {
			m.t.Errorf("%s version %d differs from kmsg's encoding: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
			return
		}
		out = m.respond(host, req).AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-4))
		nc.Write(out)
	}
}

func (m *mockSource) respond(host string, req kmsg.Request) wire.Message {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests = append(m.requests, received{host, req})
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for key := range kmsg.DescribeCluster + 1 {
			highest, limited := m.versions[key]
			if !limited {
				highest = key.Request().MaxVersion()
			}
			if highest >= 0 {
				r.ApiKeys = append(r.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: highest})
			}
		}
	case *kmsg.MetadataResponse:
		r.ClusterID = new("source")
		for id, host := range m.brokers {
			r.Brokers = append(r.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: host, Port: 9092})
		}
	}
	return m.handle(req, resp)
}

func int32To(b []byte, v int32) []byte { return binary.BigEndian.AppendUint32(b, uint32(v)) }
