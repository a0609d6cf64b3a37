package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/client/testcluster"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/testkit/collector"
	"github.com/gregor-kafka/gregor/internal/web"
)

func TestMain(m *testing.M) {
	// With the race detector, each of the hundreds of commands that the tests run would sleep for a second at its exit.
	if _, set := os.LookupEnv("GORACE"); !set {
		os.Setenv("GORACE", "atexit_sleep_ms=0")
	}
	if strings.Contains(filepath.Base(os.Args[0]), ".test") { // and not a command that a test runs
		collector.Relax()
		// The tests mostly wait for brokers and commands, so more of them run at a time than there are processors.
		flag.Set("test.parallel", fmt.Sprint(max(6, runtime.GOMAXPROCS(0))))
		for _, name := range []string{"BROKER", "COMMAND_CONFIG", "PROFILE", "OUTPUT", "TIMEOUT"} {
			os.Unsetenv("GREGOR_" + name)
		}
		os.Setenv("GREGOR_PROFILE_DIR", "/nonexistent") // tests must never reach the developer's own clusters
		if runtime.GOOS == "darwin" {
			os.Setenv("TMPDIR", "/private/tmp") // the default is too long for the path of gregor.sock
		}
	}
	// The scripts use the links for topics, configs and offsets, and a daemon runs under the name kafka-server-start.
	testscript.Main(m, map[string]func(){"gregor": main, "kafka-topics.sh": main, "kafka-configs.sh": main, "kafka-get-offsets": main, "kafka-server-start": main})
}

// Each script gets its own broker, whose address is in GREGOR_BROKER. FREE is an unused address, for a broker that the
// script starts itself.
func TestScripts(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the scripts need Unix signals, paths and programs")
	}
	testscript.Run(t, testscript.Params{
		Dir:   "testdata/script",
		Setup: setUpScript,
		Cmds:  map[string]func(*testscript.TestScript, bool, []string){"listening": listening, "http": httpGet, "flip": flip, "undecided": undecided, "joined": joined, "member": member, "capture": capture},
	})
}

func setUpScript(env *testscript.Env) error {
	settings, _ := os.ReadFile(env.WorkDir + "/broker.settings") // few scripts have this file
	b, err := gregor.Start(context.Background(), gregor.Options{
		DataDir: env.WorkDir + "/broker", Listen: "127.0.0.1:0",
		// Scripts produce records with old timestamps, which retention would delete 30 seconds after startup.
		Set: append(strings.Fields(string(settings)), "group.initial.rebalance.delay.ms=0", "log.retention.ms=-1"),
	})
	if err != nil {
		return err
	}
	env.Defer(func() {
		if err := b.Close(context.Background()); err != nil {
			env.T().Log(err)
			env.T().FailNow()
		}
	})
	free, release, err := testcluster.ReserveAddresses(1) // the broker of another script could take a closed port
	if err != nil {
		return err
	}
	env.Defer(release)
	env.Setenv("FREE", free[0])
	env.Setenv("GREGOR_BROKER", b.Addr())
	return nil
}

// capture PATTERN NAME... sets variables to the capture groups of a pattern in the last standard output.
func capture(ts *testscript.TestScript, _ bool, args []string) {
	groups := regexp.MustCompile(args[0]).FindStringSubmatch(ts.ReadFile("stdout"))
	if len(groups) != len(args) {
		ts.Fatalf("got %q", groups)
	}
	for i := 1; i < len(args); i++ {
		ts.Setenv(args[i], groups[i])
	}
}

// joined waits until a group of the script's broker has a member, which shows that a background consumer is running.
func joined(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: joined group")
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(ts.Getenv("GREGOR_BROKER")))
	ts.Check(err)
	defer cl.Close()
	deadline := time.Now().Add(30 * time.Second)
	for {
		groups, err := kadm.NewClient(cl).DescribeGroups(context.Background(), args[0])
		ts.Check(err)
		if len(groups[args[0]].Members) > 0 {
			return
		}
		if time.Now().After(deadline) {
			ts.Fatalf("no member joined group %s", args[0])
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// listening waits until an address accepts connections. With ! it fails if the address accepts one.
func listening(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: listening host:port")
	}
	deadline := time.Now().Add(30 * time.Second)
	for {
		c, err := net.Dial("tcp", args[0])
		if err == nil {
			c.Close()
		}
		switch {
		case neg && err == nil:
			ts.Fatalf("%s still accepts connections", args[0])
		case neg || err == nil:
			return
		case time.Now().After(deadline):
			ts.Fatalf("cannot connect: %v", err)
		}
		time.Sleep(5 * time.Millisecond) // the broker is a separate process that is still starting
	}
}

// httpGet requests a path from the Unix socket in a data directory, like curl --unix-socket, and prints the response.
func httpGet(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: http directory path")
	}
	socket := filepath.Join(ts.MkAbs(args[0]), web.SocketName)
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", socket)
	}}
	defer transport.CloseIdleConnections()
	c := http.Client{Transport: transport, Timeout: 30 * time.Second}
	response, err := c.Get("http://gregor" + args[1])
	ts.Check(err)
	defer response.Body.Close()
	_, err = io.Copy(ts.Stdout(), response.Body)
	ts.Check(err)
}

// flip corrupts a file by flipping one bit in the first byte of the last occurrence of a text.
func flip(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: flip file text")
	}
	ts.Check(flipBit(ts.MkAbs(args[0]), args[1]))
}

func flipBit(path, text string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	at := bytes.LastIndex(data, []byte(text))
	if at < 0 {
		return fmt.Errorf("%s has no %q", path, text)
	}
	data[at] ^= 0x80
	return os.WriteFile(path, data, 0o644)
}

// undecided fills an empty partition with a transactional batch, a zeroed commit marker and a plain record. It also
// removes the clean shutdown file, so that the directory looks as it would after a crash.
func undecided(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: undecided directory")
	}
	ts.Check(writeUndecidedTransaction(ts.MkAbs(args[0])))
}

func writeUndecidedTransaction(dir string) error {
	var err error
	batch := func(offset int64, producer *record.Producer, value string) []byte {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset, Producer: producer, Transactional: producer != nil})
		err = errors.Join(err, b.Append(record.Record{Offset: offset, Timestamp: 1700000000000, Value: []byte(value)}))
		return b.Build()
	}
	log := batch(0, &record.Producer{ID: 7}, "transactional")
	marker := record.EndTxnMarker(record.EndTxn{Type: record.ControlCommit, BaseOffset: 1, ProducerID: 7, Timestamp: 1700000000000})
	marker = bytes.Repeat([]byte{0xff}, len(marker)) // zeros would look like a page that a power loss left unwritten
	log = append(append(log, marker...), batch(2, nil, "plain")...)
	err = errors.Join(err, os.WriteFile(filepath.Join(dir, segment.Name(0, segment.LogFile, "")), log, 0o644))
	return errors.Join(err, os.RemoveAll(filepath.Join(dir, "..", checkpoint.CleanShutdown)))
}

// member GROUP TOPIC classic|consumer joins a group until the script ends. It returns once partitions are assigned.
func member(ts *testscript.TestScript, _ bool, args []string) {
	assigned, done := context.WithTimeout(context.Background(), time.Minute)
	opts := []kgo.Opt{
		kgo.SeedBrokers(ts.Getenv("GREGOR_BROKER")), kgo.ConsumerGroup(args[0]), kgo.ConsumeTopics(args[1]),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { done() }),
	}
	if args[2] == "consumer" {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	c, err := kgo.NewClient(opts...)
	ts.Check(err)
	ts.Defer(c.Close)
	<-assigned.Done()
}
