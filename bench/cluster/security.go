//go:build linux

package main

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/xdg-go/scram"
	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/security/certs"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const securedProperties = `listeners=PLAINTEXT://%s,SSL://%s,SASL_PLAINTEXT://%s,SASL_SSL://%s,CONTROLLER://%s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
ssl.keystore.type=PEM
ssl.keystore.location=%s
ssl.cipher.suites=TLS_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
socket.listen.backlog.size=4096
listener.name.sasl_plaintext.sasl.enabled.mechanisms=SCRAM-SHA-256
listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.sasl_ssl.sasl.enabled.mechanisms=PLAIN
listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_u="p";
`

// A secured is a node with a listener for each security protocol, the topic t and the user u.
type secured struct {
	*cluster
	tls   *tls.Config // used by both client and server
	admin *kadm.Client
	scram scramClient
}

// A scramClient salts its password only once. Otherwise the node would sleep for milliseconds in each authentication,
// and the benchmark would measure its wake-ups.
type scramClient struct{ *scram.Client }

func (scramClient) Name() string { return "SCRAM-SHA-256" }

func (c scramClient) Authenticate(context.Context, string) (sasl.Session, []byte, error) {
	s := scramSession{c.NewConversation()}
	_, first, err := s.Challenge(nil)
	return s, first, err
}

type scramSession struct{ *scram.ClientConversation }

func (s scramSession) Challenge(challenge []byte) (done bool, response []byte, err error) {
	text, err := s.Step(string(challenge))
	return s.Done(), []byte(text), err
}

func secure(c *cluster, more string) *secured {
	ca, err := certs.NewCA("bench")
	c.must(err)
	cert, key, err := ca.Issue(certs.Leaf{Name: "node", Hosts: []string{"127.0.0.1"}})
	c.must(err)
	pair, err := tls.X509KeyPair(cert, key)
	c.must(err)
	store := filepath.Join(c.dir, "node.pem")
	c.must(os.WriteFile(store, append(key, cert...), 0o600))
	c.restart(fmt.Sprintf(securedProperties, address(1), address(2), address(3), address(4), address(11), store) + more)
	client, err := kgo.NewClient(kgo.SeedBrokers(address(1)))
	c.must(err)
	user, err := scram.SHA256.NewClient("u", "p", "")
	c.must(err)
	s := &secured{c, &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1", Certificates: []tls.Certificate{pair}}, kadm.NewClient(client), scramClient{user}}
	s.tls.RootCAs.AppendCertsFromPEM(ca.CertPEM())
	_, err = s.admin.AlterUserSCRAMs(context.Background(), nil, []kadm.UpsertSCRAM{{User: "u", Password: "p", Mechanism: kadm.ScramSha256, Iterations: 4096}})
	c.must(err)
	c.create("t", 16, 1)
	c.produceBatches("t", 0, 1, 1)
	return s
}

func (c *cluster) restart(more string) {
	c.stop()
	c.more = more
	c.run()
}

// A gathering connection sends a request in one system call, as a connection without TLS does. Otherwise the node would
// wake up for each TLS record.
type gathering struct {
	net.Conn
	on     bool
	unsent []byte
}

func (g *gathering) Write(p []byte) (int, error) {
	if !g.on {
		return g.Conn.Write(p)
	}
	g.unsent = append(g.unsent, p...)
	return len(p), nil
}

func (g *gathering) Read(p []byte) (int, error) {
	if request := g.unsent; len(request) > 0 {
		g.unsent = request[:0]
		if _, err := g.Conn.Write(request); err != nil {
			return 0, err
		}
	}
	return g.Conn.Read(p)
}

// dial connects and authenticates. SASL_SSL uses PLAIN, and SASL_PLAINTEXT uses SCRAM.
func (s *secured) dial(p security.Protocol) net.Conn {
	nc, err := net.Dial("tcp", address(1+int32(p)))
	s.must(err)
	var mechanism sasl.Mechanism = s.scram
	if p.TLS() {
		socket := &gathering{Conn: nc}
		stream := tls.Client(socket, s.tls)
		s.must(stream.Handshake())
		socket.on = true
		nc, mechanism = stream, plain.Auth{User: "u", Pass: "p"}.AsMechanism()
	}
	if p.SASL() {
		nc, err = peer.Authenticate(context.Background(), nc, "", mechanism)
		s.must(err)
	}
	return nc
}

func (s *secured) client(p security.Protocol) *peer.Client {
	return peer.New(peer.Options{Reuse: true, Dial: func(context.Context) (net.Conn, error) { return s.dial(p), nil }})
}

// send produces count batches and fails if one is rejected.
func (s *secured) send(client *peer.Client, topic string, partition int, batch []byte, count int) {
	for range count {
		if len(s.produce(client, topic, []int32{int32(partition)}, batch, 1)) > 0 {
			s.must(fmt.Errorf("topic %s rejected a batch", topic))
		}
	}
}

// ownCost is like cpuPer, but measures the calling goroutine.
func ownCost(units int, do func()) float64 {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Timespec
	unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before)
	do()
	unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after)
	return float64(after.Nano()-before.Nano()) / float64(units)
}

// medians runs rounds that record figures, and reports the median of each figure. The first two rounds are a warm-up.
func (c *cluster) medians(unit string, rounds int, round func(n int, record func(string, float64))) {
	all := map[string][]float64{}
	for n := range rounds {
		round(n, func(name string, x float64) { all[name] = append(all[name], x) })
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c.report(name, unit, quantile(all[name][2:], 0.5))
	}
}

func bytesOfTLS(c *cluster) {
	const size, count = 524_000, 1000
	s, batch := secure(c, ""), batchOf(size)
	c.medians("ns/byte", 9, func(n int, record func(string, float64)) {
		for _, p := range []security.Protocol{security.Plaintext, security.SSL} {
			name, client := fmt.Sprint(p, "-", n), s.client(p)
			c.create(name, 1, 1)
			c.produceBatches(name, 0, size, 1)
			record(fmt.Sprint("CPU time to produce over ", p), s.cpuPer(size*count, func() { s.send(client, name, 0, batch, count) }))
			record(fmt.Sprint("CPU time to fetch over ", p), s.cpuPer(size*count, func() { c.drain(io.Discard, client, name, count) }))
			if p.TLS() {
				record("CPU time to copy a file to a socket, for comparison", s.copyCost(filepath.Join(c.dir, "1", name+"-0", "00000000000000000000.log"), size*count))
				record("CPU time of AES-128-GCM, for comparison", s.sealCost(size*count))
			}
			c.call(1, &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, TopicNames: []string{name}}, 4)
			time.Sleep(time.Second)
		}
	})
}

func (s *secured) sealCost(size int) float64 {
	block, err := aes.NewCipher(make([]byte, 16))
	s.must(err)
	gcm, err := cipher.NewGCM(block)
	s.must(err)
	record, nonce := make([]byte, 16<<10, 17<<10), make([]byte, gcm.NonceSize())
	return ownCost(size, func() {
		for range size / len(record) {
			gcm.Seal(record[:0], nonce, record, nil)
		}
	})
}

// copyCost returns the CPU time per byte of copying a file to a socket through memory.
func (s *secured) copyCost(path string, size int) float64 {
	f, err := os.Open(path)
	s.must(err)
	defer f.Close()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	defer ln.Close()
	out, err := net.Dial("tcp", ln.Addr().String())
	s.must(err)
	defer out.Close()
	in, err := ln.Accept()
	s.must(err)
	through := func(to io.Writer, from io.Reader) {
		io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 256<<10))
	}
	go through(io.Discard, in)
	return ownCost(size, func() { through(out, f) })
}

// guardedProduce compares the cost of Produce with and without an authorizer and a quota, restarting the node to
// alternate between them.
func guardedProduce(c *cluster) {
	const connections, each = 16, 6000
	s, ctx, batch := secure(c, "super.users=User:ANONYMOUS\nauthorizer.class.name="+config.StandardAuthorizer), context.Background(), batchOf(100)
	_, err := s.admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:u").Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite))
	c.must(err)
	more := map[security.Protocol]string{security.SASLPlaintext: c.more}
	c.medians("µs", 13, func(_ int, record func(string, float64)) {
		for _, p := range []security.Protocol{security.Plaintext, security.SASLPlaintext} {
			_, err := s.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("u")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e12, Remove: !p.SASL()}},
			}})
			c.must(err)
			c.restart(more[p])
			record(fmt.Sprint("CPU time per small Produce over ", p), s.cpuPer(1000*connections*each, func() {
				together(connections, func(i int, _ *peer.Client) { s.send(s.client(p), "t", i, batch, each) })
			}))
		}
	})
}

func logins(c *cluster) {
	const connections, each = 8, 250
	s := secure(c, "")
	bare, err := tls.Listen("tcp", "127.0.0.1:0", s.tls)
	c.must(err)
	defer bare.Close()
	go func() {
		for nc, err := bare.Accept(); err == nil; nc, err = bare.Accept() {
			go func() { io.ReadAll(nc); nc.Close() }()
		}
	}()
	repeat := func(dial func() net.Conn) (perMillisecond float64) {
		began := time.Now()
		together(connections, func(int, *peer.Client) {
			for range each {
				dial().Close()
			}
		})
		return connections * each / time.Since(began).Seconds() / 1000
	}
	c.medians("", 7, func(_ int, record func(string, float64)) {
		record("TLS handshakes per ms", repeat(func() net.Conn { return s.dial(security.SSL) }))
		record("TLS handshakes per ms of bare crypto/tls", repeat(func() net.Conn {
			nc, err := tls.Dial("tcp", bare.Addr().String(), s.tls)
			c.must(err)
			return nc
		}))
		for name, p := range map[string]security.Protocol{"µs of CPU time per connection": security.Plaintext, "µs of CPU time per connection with SCRAM": security.SASLPlaintext} {
			record(name, s.cpuPer(1000*connections*each, func() { repeat(func() net.Conn { return s.dial(p) }) }))
		}
	})
}

// during reports the latency of a well-behaved client and the node's peak memory while happens runs.
func (s *secured) during(what string, happens func()) {
	client, batch, done := s.client(security.SASLSSL), batchOf(100), make(chan struct{}, 1)
	defer client.Close()
	s.send(client, "t", 0, batch, 1000)
	go func() { happens(); done <- struct{}{} }()
	var times []time.Duration
	var most int64
	for ; len(done) == 0; time.Sleep(2 * time.Millisecond) {
		began := time.Now()
		s.send(client, "t", 0, batch, 1)
		times, most = append(times, time.Since(began).Round(10*time.Microsecond)), max(most, s.resident(1))
	}
	s.reportTime(what+": produce latency, p99", quantile(times, 0.99))
	s.reportTime(what+": slowest produce", quantile(times, 1))
	s.reportMemory(what+": peak resident memory", most)
}

func crowd(c *cluster) {
	const count, watched = 10_000, 20 * time.Second
	s := secure(c, "")
	before, batch := c.resident(1), batchOf(100)
	for range count {
		client := s.client(security.SASLSSL)
		s.send(client, "t", 0, batch, 1)
		defer client.Close()
	}
	share := s.cpuPer(int64(watched), func() { time.Sleep(watched) })
	c.report("10,000 idle SASL_SSL connections: resident memory of each", "KiB", float64(c.resident(1)-before)/count/1024)
	c.report("10,000 idle SASL_SSL connections: CPU use", "% of a core", 100*share)
	for round := range 3 {
		s.during(fmt.Sprint("1,000 clients authenticate at once, round ", round+1), func() { s.must(exec.Command(os.Args[0], "-storm", address(4)).Run()) })
	}
}

// storm authenticates 1,000 connections at once. It runs in a separate process, so that it does not delay the
// well-behaved client in the Go scheduler.
func storm(address string) {
	together(1000, func(int, *peer.Client) {
		nc, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			_, err = peer.Authenticate(context.Background(), nc, "", plain.Auth{User: "u", Pass: "p"}.AsMechanism())
		}
		if err != nil {
			log.Fatal(err)
		}
	})
}

// hostile opens 10,000 connections that never authenticate, from 100 loopback addresses, and waits until the node has
// closed them.
func hostile(c *cluster) {
	s := secure(c, "")
	s.during("no other connections", func() { time.Sleep(10 * time.Second) })
	var all sync.WaitGroup
	s.during("10,000 unauthenticated connections arrive", func() {
		for i := range 10_000 {
			from, to := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(1+i/100))}}, address(3)
			if i%4 == 0 {
				to = address(4)
			}
			nc, err := from.Dial("tcp", to)
			c.must(err)
			all.Go(func() { attack(nc, i) })
			time.Sleep(200 * time.Microsecond)
		}
	})
	last := time.Now()
	var slowest time.Duration
	s.during("10,000 unauthenticated connections stay", func() {
		for range 200 {
			began := time.Now()
			s.dial(security.SASLSSL).Close()
			slowest = max(slowest, time.Since(began))
			time.Sleep(50 * time.Millisecond)
		}
		all.Wait()
	})
	c.reportTime("slowest of 200 authentications among them", slowest)
	c.reportTime("time until all of them are closed", time.Since(last))
}

var mostOfAFrame = append([]byte{0, 8, 0, 0}, make([]byte, 500<<10)...)

func attack(nc net.Conn, n int) {
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(time.Minute))
	var err error
	switch {
	case n%4 == 0: // an incomplete ClientHello
		nc.Write(append([]byte{22, 3, 1, 64, 0, 1, 0, 63, 252}, make([]byte, 200)...))
	case n%4 == 1 && n < 5000:
		nc.Write(mostOfAFrame)
	case n%4 == 1:
		nc.Write(mostOfAFrame[:4])
	case n%4 == 2:
		for i := 0; err == nil; i++ {
			_, err = nc.Write(mostOfAFrame[i : i+1])
			time.Sleep(time.Second)
		}
	default:
		for frame := new(kmsg.RequestFormatter).AppendRequest(nil, &kmsg.ApiVersionsRequest{Version: 3}, 1); err == nil; {
			nc.Write(frame)
			_, err = nc.Read(make([]byte, 100))
		}
	}
	io.ReadAll(nc)
}
