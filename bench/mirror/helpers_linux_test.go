package mirror

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
)

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// await polls until pending returns nil.
func await(b *testing.B, interval time.Duration, pending func() error) {
	b.Helper()
	for began := time.Now(); ; time.Sleep(interval) {
		err := pending()
		if err == nil {
			return
		}
		if time.Since(began) > 5*time.Minute {
			b.Fatal(err)
		}
	}
}

var prebuilt = flag.String("gregor", "", "measure this binary, such as an earlier release, instead of building one")

// build returns the path of the gregor binary.
func build(b *testing.B) string {
	if *prebuilt != "" {
		return *prebuilt
	}
	path := filepath.Join(b.TempDir(), "gregor")
	out, err := exec.Command("go", "-C", "../..", "build", "-o", path, "./cmd/gregor").CombinedOutput()
	if err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	return path
}

func freeAddress(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(b, err)
	defer l.Close()
	return l.Addr().String()
}

// A node is a running broker.
type node struct {
	b            *testing.B
	address, dir string
	process      *exec.Cmd
}

// start starts a broker with a client listener at address. Later settings replace earlier ones.
func start(b *testing.B, binary, address string, settings ...string) *node {
	n := &node{b: b, address: address, dir: b.TempDir()}
	file := filepath.Join(b.TempDir(), "server.properties")
	settings = append([]string{"log.dirs=" + n.dir, "listeners=PLAINTEXT://" + address, "log.segment.delete.delay.ms=0"}, settings...)
	check(b, os.WriteFile(file, []byte(strings.Join(settings, "\n")), 0o600))
	n.process = exec.Command(binary, "serve", "--config", file)
	check(b, n.process.Start())
	b.Cleanup(n.stop)
	client := n.client()
	defer client.Close()
	await(b, 20*time.Millisecond, func() error { return client.Ping(b.Context()) })
	return n
}

func (n *node) stop() {
	if n.process.ProcessState == nil {
		check(n.b, n.process.Process.Kill())
		_ = n.process.Wait() // it reports the kill
		check(n.b, os.RemoveAll(n.dir))
	}
}

// client returns a client that ignores the advertised address, unless the options have another dialer.
func (n *node) client(opts ...kgo.Opt) *kgo.Client {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, n.address)
	}
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(n.address), kgo.Dialer(dial), kgo.MetadataMinAge(10 * time.Millisecond)}, opts...)...)
	check(n.b, err)
	n.b.Cleanup(client.Close)
	return client
}

func (n *node) createTopic(name string, partitions int32) {
	client := n.client()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(n.b.Context(), partitions, 1, nil, name)
	check(n.b, err)
}

// cpu returns the CPU time that the broker has used.
func (n *node) cpu() time.Duration {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.process.Process.Pid))
	check(n.b, err)
	ticks := 0
	for _, field := range strings.Fields(string(stat))[13:15] { // utime and stime
		count, err := strconv.Atoi(field)
		check(n.b, err)
		ticks += count
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// bytes returns the size of the segments of a topic.
func (n *node) bytes(topic string) (size int64) {
	files, err := filepath.Glob(filepath.Join(n.dir, topic+"-*[0-9]", "*.log"))
	check(n.b, err)
	for _, file := range files {
		if info, err := os.Stat(file); err == nil {
			size += info.Size()
		}
	}
	return size
}

// mirror creates the mirror "m" of all topics at an address, and returns a client for it.
func (n *node) mirror(from string) *admin.Client {
	operator := admin.NewClient(n.client())
	_, err := operator.DefineMirror(n.b.Context(), mirroring.Create, "m", mirroring.Definition{Bootstrap: []string{from}, Topics: ".*"}, true)
	check(n.b, err)
	return operator
}

func awaitCaughtUp(b *testing.B, operator *admin.Client, groups int) {
	await(b, 500*time.Millisecond, func() error {
		m, err := operator.DescribeMirror(b.Context(), "m", "")
		if err == nil && (m.Lag.Records == nil || *m.Lag.Records > 0 || m.Groups.Copied < groups) {
			err = fmt.Errorf("the mirror has not caught up: %v %+v", m.Problems, m.Groups)
		}
		return err
	})
}
