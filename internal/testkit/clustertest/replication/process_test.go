package replication

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// childEnv is the environment variable that makes the test binary run a broker on the data directory that it names.
const childEnv = "GREGOR_TEST_BROKER"

func TestMain(m *testing.M) {
	if dir := os.Getenv(childEnv); dir != "" {
		serveForever(dir)
	}
	harness.Main(m)
}

func serveForever(dir string) {
	b, err := gregor.Start(context.Background(), gregor.Options{DataDir: dir, Listen: "127.0.0.1:0"})
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println(b.Addr())
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM)
	<-stop
	if err := b.Close(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// A child is a broker in its own process, so that it can really be killed.
type child struct {
	t    *testing.T
	cmd  *exec.Cmd
	addr string
}

func startChild(t *testing.T, dir string) *child {
	t.Helper()
	return startChildAfter(t, dir, ":")
}

// startChildAfter starts a child from a shell that first runs a command.
func startChildAfter(t *testing.T, dir, command string) *child {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("needs sh and SIGTERM")
	}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := &child{t: t, cmd: exec.Command("sh", "-c", command+`; exec "$0"`, exe)}
	c.cmd.Stderr = t.Output()
	c.cmd.Env = append(os.Environ(), childEnv+"="+dir)
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.kill)
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the broker did not start: %q, %v", line, err)
	}
	c.addr = strings.TrimSpace(line)
	return c
}

// stop shuts the process down with SIGTERM.
func (c *child) stop() {
	c.t.Helper()
	if err := c.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		c.t.Fatal(err)
	}
	if err := c.cmd.Wait(); err != nil {
		c.t.Fatalf("the shutdown was not clean: %v", err)
	}
}

// kill sends SIGKILL, unless the process has already exited.
func (c *child) kill() {
	if c.cmd.ProcessState != nil {
		return
	}
	if err := c.cmd.Process.Kill(); err != nil {
		c.t.Error(err)
	}
	c.cmd.Wait() // reports the signal
}

// Every acknowledged record survives kill -9 under load, once and in order.
func TestRestartAfterKill(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var acknowledged []string
	for run := range 3 {
		c := startChild(t, dir)
		client := childClient(t, c.addr)
		if run == 0 {
			createMany(t, c.addr, "orders", 1)
		}
		acknowledged = append(acknowledged, produceUntilKilled(t, client, c, run*5000, 5000)...)
	}

	client := childClient(t, startChild(t, dir).addr, kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, "orders")
	if err := errors.Join(err, ends.Error()); err != nil {
		t.Fatal(err)
	}
	end := int(ends["orders"][0].Offset)
	found := make([]string, 0, end)
	for len(found) < end {
		fetches := client.PollRecords(ctx, end-len(found))
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for r := range fetches.RecordsAll() {
			found = append(found, string(r.Value))
		}
	}
	for i := range found[1:] {
		if found[i] >= found[i+1] {
			t.Errorf("offset %d holds %s, the one before %s", i+1, found[i+1], found[i])
		}
	}
	for _, value := range acknowledged {
		if _, ok := slices.BinarySearch(found, value); !ok {
			t.Errorf("record %s was acknowledged and is lost", value)
		}
	}
}

// produceUntilKilled sends numbered records, kills the broker once 700 are acknowledged, and returns the acknowledged
// values.
func produceUntilKilled(t *testing.T, client *kgo.Client, c *child, first, count int) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const killAt = 700
	var mu sync.Mutex
	var acknowledged []string
	enough := make(chan struct{})
	var wg sync.WaitGroup
	for i := range count {
		r := &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, "%06d", first+i)}
		wg.Add(1)
		client.Produce(ctx, r, func(r *kgo.Record, err error) {
			defer wg.Done()
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				return
			}
			if acknowledged = append(acknowledged, string(r.Value)); len(acknowledged) == killAt {
				close(enough)
			}
		})
	}
	<-enough
	c.kill()
	client.Close() // fails the records whose response was lost
	wg.Wait()
	return acknowledged
}

// A broker with 64 file descriptors serves far more partitions than that, and 100 idle connections, if slowly. It finds all
// records again after a kill and after a clean shutdown.
func TestFewDescriptors(t *testing.T) {
	t.Parallel()
	partitions := testsize.Of(150, 1000)
	dir := t.TempDir()
	start := func() *child {
		c := startChildAfter(t, dir, "ulimit -n 64")
		connectIdle(t, c.addr, 100)
		return c
	}
	c := start()
	createMany(t, c.addr, "many", int32(partitions))
	produceToEach(t, c.addr, "many", int32(partitions), "first")
	wantInEach(t, c.addr, "many", partitions, 1)
	c.kill()
	c = start()
	wantInEach(t, c.addr, "many", partitions, 1)
	produceToEach(t, c.addr, "many", int32(partitions), "second")
	c.stop()
	c = start()
	wantInEach(t, c.addr, "many", partitions, 2)
	c.stop()
}

// connectIdle opens connections that send nothing. The broker may close any of them.
func connectIdle(t *testing.T, addr string, count int) {
	t.Helper()
	for range count {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
	}
}

func childClient(t *testing.T, addr string, o ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(o, kgo.SeedBrokers(addr), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func createMany(t *testing.T, addr, name string, partitions int32) {
	t.Helper()
	client := childClient(t, addr)
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), partitions, 1, nil, name); err != nil {
		t.Fatal(err)
	}
}

func produceToEach(t *testing.T, addr, name string, partitions int32, value string) {
	t.Helper()
	client := childClient(t, addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	var records []*kgo.Record
	for i := range partitions {
		records = append(records, &kgo.Record{Topic: name, Partition: i, Value: fmt.Appendf(nil, "%s %d", value, i)})
	}
	if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// wantInEach consumes a topic, and checks that every partition has count records.
func wantInEach(t *testing.T, addr, name string, partitions, count int) {
	t.Helper()
	client := childClient(t, addr, kgo.ConsumeTopics(name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	got := make(map[int32]int)
	for read := 0; read < partitions*count; {
		fetches := client.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("read %d records of %d: %v", read, partitions*count, fetches.Err())
		}
		fetches.EachRecord(func(r *kgo.Record) {
			got[r.Partition]++
			read++
		})
	}
	for i := range int32(partitions) {
		if got[i] != count {
			t.Fatalf("partition %d gave %d records, want %d", i, got[i], count)
		}
	}
}
