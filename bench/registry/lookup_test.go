package registry

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/cputime"
)

const (
	lookupConnections = 8
	lookupsPerRound   = 100 // on each connection
	lookupPath        = "/schemas/ids/1"
	responseType      = "application/vnd.schemaregistry.v1+json"
	lookupRequest     = "GET " + lookupPath + " HTTP/1.1\r\nHost: registry\r\nAccept: " + responseType + "\r\n\r\n"
)

// A lookupLoad sends requests to one server. It does not parse the responses, so that the server's work dominates.
type lookupLoad struct {
	conns     []net.Conn
	body      []byte
	size      int // of each response
	wall, cpu time.Duration
}

func newLookupLoad(b *testing.B, url string, body []byte) *lookupLoad {
	l := &lookupLoad{body: body}
	for range lookupConnections {
		l.conns = append(l.conns, dial(b, strings.TrimPrefix(url, "http://")))
	}
	_, err := io.WriteString(l.conns[0], lookupRequest)
	check(b, err)
	var raw bytes.Buffer
	resp, err := http.ReadResponse(bufio.NewReader(io.TeeReader(l.conns[0], &raw)), nil)
	check(b, err)
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	check(b, err)
	l.size = raw.Len()
	return l
}

func (l *lookupLoad) round(b *testing.B) {
	began, used := time.Now(), cputime.Used()
	var clients sync.WaitGroup
	for _, conn := range l.conns {
		clients.Go(func() {
			req, resp := []byte(lookupRequest), make([]byte, l.size)
			for range lookupsPerRound {
				_, _ = conn.Write(req) // if this fails, so does the read
				if _, err := io.ReadFull(conn, resp); err != nil || !bytes.HasSuffix(resp, l.body) {
					b.Errorf("got %q and error %v", resp, err)
					return
				}
			}
		})
	}
	clients.Wait()
	l.wall, l.cpu = l.wall+time.Since(began), l.cpu+cputime.Used()-used
}

// BenchmarkLookup compares a lookup by ID with a net/http handler that only writes the same body.
func BenchmarkLookup(b *testing.B) {
	for _, fields := range []int{16, 160} {
		text := avroSchema("Order", fields)
		b.Run(fmt.Sprint(len(text), "B"), func(b *testing.B) {
			broker, _ := start(b, b.TempDir(), true)
			request(b, http.DefaultClient, broker.RegistryURL()+"/subjects/orders-value/versions", text)
			body := request(b, http.DefaultClient, broker.RegistryURL()+lookupPath, "")
			length := strconv.Itoa(len(body))
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", responseType)
				w.Header().Set("Content-Length", length)
				_, _ = w.Write(body) // the client notices a failure
			}))
			defer server.Close()
			bare, registry := newLookupLoad(b, server.URL, body), newLookupLoad(b, broker.RegistryURL(), body)
			for b.Loop() {
				bare.round(b)
				registry.round(b)
			}
			b.ReportMetric(float64(b.N*lookupConnections*lookupsPerRound)/registry.wall.Seconds(), "requests/s")
			b.ReportMetric(bare.wall.Seconds()/registry.wall.Seconds(), "rate/bare")
			b.ReportMetric(bare.cpu.Seconds()/registry.cpu.Seconds(), "rate-per-cpu/bare")
		})
	}
}
