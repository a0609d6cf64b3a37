package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/launch"
)

// A testLauncher is a process of gregor launch.
type testLauncher struct {
	t         *testing.T
	cmd       *exec.Cmd
	tmp       string
	requests  io.WriteCloser
	responses *json.Decoder
}

type launcherResponse struct {
	launch.Readiness
	Error string
}

func startLauncher(t *testing.T, command ...string) *testLauncher {
	t.Helper()
	l := &testLauncher{t: t, tmp: t.TempDir(), cmd: exec.Command(command[0], command[1:]...)}
	l.cmd.Env, l.cmd.Stderr = append(os.Environ(), "TMPDIR="+l.tmp, "TMP="+l.tmp, "GREGOR_APPLY=/of/another/broker"), t.Output()
	l.requests, _ = l.cmd.StdinPipe()
	out, _ := l.cmd.StdoutPipe()
	if err := l.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	l.responses = json.NewDecoder(out)
	t.Cleanup(func() { l.requests.Close(); l.cmd.Wait() })
	return l
}

func (l *testLauncher) ask(request string) (r launcherResponse) {
	l.t.Helper()
	fmt.Fprintln(l.requests, request)
	if err := l.responses.Decode(&r); err != nil {
		l.t.Fatalf("%s: %v", request, err)
	}
	return r
}

func (l *testLauncher) must(request string) launch.Readiness {
	l.t.Helper()
	r := l.ask(request)
	if r.Error != "" {
		l.t.Fatalf("%s: %s", request, r.Error)
	}
	return r.Readiness
}

func (l *testLauncher) leftFiles() bool {
	left, err := os.ReadDir(l.tmp)
	return len(left) > 0 || err != nil
}

func TestLaunchedNodesKeepTheirAddressesAndData(t *testing.T) {
	t.Parallel()
	l := startLauncher(t, "gregor", "launch")
	ready := l.must(`{"action":"create","nodes":3,"registry":true,"settings":{"min.insync.replicas":2},"topics":{"t":{"configs":{"retention.ms":86400000000,"retention.bytes":"10GiB"}}}}`)
	at := " -b " + ready.BootstrapServers
	for id := 1; id <= 3; id++ {
		node := l.must(fmt.Sprintf(`{"action":"kill","node":%d}`, id)).Nodes[id-1]
		if _, err := net.Dial("tcp", node.Address); err == nil || node.PID != 0 {
			t.Fatalf("after the kill: %+v, dial: %v", node, err)
		}
		mustRun(t, fmt.Sprintln(id), "produce t"+at)
		if resp, err := http.Get(ready.RegistryURL + "/subjects"); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("registry: %v, %v", resp, err)
		}
		l.must(fmt.Sprintf(`{"action":"start","node":%d}`, id))
	}
	l.must(`{"action":"kill"}`)
	if r := l.ask(`{"action":"createTopics","topics":["u"]}`); !strings.Contains(r.Error, "more than half") {
		t.Errorf("without nodes: %+v", r)
	}
	l.must(`{"action":"start","node":2}`) // must not wait for a quorum
	l.must(`{"action":"start"}`)
	if again := l.must(`{"action":"restart","node":1}`); again.BootstrapServers != ready.BootstrapServers || again.RegistryURL != ready.RegistryURL {
		t.Errorf("got %+v, want the addresses of %+v", again, ready)
	}
	if got := mustRun(t, "", "consume t --from beginning --count 3"+at); got != "1\n2\n3\n" {
		t.Errorf("got %q", got)
	}
	if log, _ := os.ReadFile(ready.LogFile); !strings.Contains(string(log), "node stopped after a clean shutdown") {
		t.Errorf("log: %s", log)
	}
	l.must(`{"action":"exit"}`)
	if l.leftFiles() {
		t.Error("files are left after the response to exit")
	}
}

func TestLauncherExplainsMistakes(t *testing.T) {
	t.Parallel()
	for request, want := range map[string]string{
		`create`:                                                          "want a JSON object",
		`{"action":"kill"}`:                                               "the first request",
		`{"action":"create","node":3}`:                                    `unknown field "node"`,
		`{"action":"create","nodes":0}`:                                   "want 1 to 9",
		`{"action":"create","nodes":"3"}`:                                 `nodes cannot be "3"`,
		`{"action":"create","topics":"t"}`:                                "a list of names",
		`{"action":"create","topics":["a b"]}`:                            "a b",
		`{"action":"create","topics":{"t":{"partition":2}}}`:              `topic "t": unknown field "partition"`,
		`{"action":"create","topics":{"t":{"configs":["a"]}}}`:            `topic "t": configs cannot be`,
		`{"action":"create","settings":["a"]}`:                            "settings cannot be",
		`{"action":"create","settings":{"a":null}}`:                       `the value of "a"`,
		`{"action":"create","settings":{"log.dirs":"/data"}}`:             "log.dirs cannot be set",
		`{"action":"create","settings":{"num.partition":2}}`:              "did you mean num.partitions?",
		`{"action":"create","settings":{"cleanup.policy":"compact"}}`:     "log.cleanup.policy",
		`{"action":"create","nodes":3,"settings":{"num.partitions":"x"}}`: "num.partitions=x",
	} {
		l := startLauncher(t, "gregor", "launch")
		if r := l.ask(request); !strings.Contains(r.Error, want) || l.leftFiles() || l.cmd.Wait() == nil {
			t.Errorf("%s: got %q and %v, want %q and no files", request, r.Error, l.cmd.ProcessState, want)
		}
	}
	l := startLauncher(t, "gregor", "launch")
	l.must(`{"action":"create","topics":["t"]}`)
	for request, want := range map[string]string{
		`{"action":"kill","node":0}`:               "there is no node 0",
		`{"action":"kill","nodes":1}`:              `unknown field "nodes"`,
		`{"action":"create"}`:                      "the first request",
		`{"action":"createTopics","topics":["t"]}`: "already exists",
	} {
		if r := l.ask(request); !strings.Contains(r.Error, want) {
			t.Errorf("%s: got %q, want %q", request, r.Error, want)
		}
	}
	l.must(`{"action":"createTopics","topics":["u"]}`)
}

// The input stays open, as it does in a fork of the parent.
func TestNothingOutlivesKilledLauncherOrParent(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("on Windows the next startup deletes the data")
	}
	t.Parallel()
	for _, command := range []string{"exec gregor launch", "gregor launch; true"} {
		l := startLauncher(t, "sh", "-c", command)
		ready := l.must(`{"action":"create","topics":["t"]}`)
		conn, err := net.Dial("tcp", ready.BootstrapServers)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		l.cmd.Process.Kill()
		deadline := time.Now().Add(time.Minute)
		for l.leftFiles() && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
		}
		conn.SetDeadline(deadline)
		if _, err := conn.Read(make([]byte, 1)); os.IsTimeout(err) || l.leftFiles() {
			t.Errorf("%s: the node or its files are left", command)
		}
	}
}

func TestEphemeralNodeNamesItsRegistryAndHasSmallInternalTopics(t *testing.T) {
	_, stdin, ready := startEphemeral(t, t.TempDir(), "--registry", "127.0.0.1:0")
	defer stdin.Close()
	if !strings.HasPrefix(ready.RegistryURL, "http://127.0.0.1:") || ready.Nodes[0].RegistryURL != ready.RegistryURL {
		t.Errorf("got %+v", ready)
	}
	mustRun(t, "x\n", "produce t -b "+ready.BootstrapServers)
	mustRun(t, "", "consume t --group g --from beginning --count 1 -b "+ready.BootstrapServers)
	if found, _ := filepath.Glob(filepath.Join(ready.Nodes[0].DataDirs[0], "__consumer_offsets-*")); len(found) != 1 {
		t.Errorf("got %v", found)
	}
}
