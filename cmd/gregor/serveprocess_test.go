package main

import (
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/launch"
)

// startEphemeral runs gregor serve --ephemeral as a process whose temporary files are in tmp, and waits until it is ready.
func startEphemeral(t *testing.T, tmp string, args ...string) (*exec.Cmd, io.Closer, launch.Readiness) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "gregor", append([]string{"serve", "--ephemeral", "--ready-file", "-", "--exit-on-stdin-close"}, args...)...)
	cmd.Dir, cmd.Env, cmd.Stderr = tmp, append(os.Environ(), "TMPDIR="+tmp, "TMP="+tmp), t.Output()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	var ready launch.Readiness
	if err := json.NewDecoder(stdout).Decode(&ready); err != nil {
		t.Fatal(err)
	}
	return cmd, stdin, ready
}

func TestEphemeralCluster(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	tmp := t.TempDir()
	cmd, stdin, ready := startEphemeral(t, tmp, "--cluster", "3", "--http", "127.0.0.1:0")
	if ready.PID != cmd.Process.Pid || ready.ClusterID == "" || ready.HTTPAddress == "" || len(ready.Nodes) != 3 || strings.Count(ready.BootstrapServers, ",") != 2 {
		t.Errorf("got %+v", ready)
	}
	mustRun(t, "", "topics create t -r 3 -b "+ready.BootstrapServers)
	stdin.Close()
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(tmp); len(left) > 0 || err != nil {
		t.Errorf("left %v, %v", left, err)
	}
}

func TestEphemeralDataIsDeletedAfterKill(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("on Windows the next startup deletes the data")
	}
	tmp := t.TempDir()
	cmd, _, ready := startEphemeral(t, tmp)
	mustRun(t, "x\n", "produce t -b "+ready.BootstrapServers)
	if _, err := os.Stat(filepath.Join(ready.Nodes[0].DataDirs[0], "t-0")); err != nil {
		t.Fatal(err)
	}
	cmd.Process.Kill()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		if left, _ := os.ReadDir(tmp); len(left) == 0 {
			return
		} else if time.Now().After(deadline) {
			t.Fatalf("left %v", left)
		}
	}
}

func TestProcessFlagsAreChecked(t *testing.T) {
	tmp, file := t.TempDir(), filepath.Join(t.TempDir(), "server.properties")
	t.Setenv("TMPDIR", tmp)
	if err := os.WriteFile(file, []byte("num.partitions=many\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(code int, want string, args ...string) {
		t.Helper()
		got := runCommand(t.Context(), false, "", append([]string{"serve", "--ephemeral", "--exit-on-stdin-close"}, args...)...)
		if left, _ := os.ReadDir(tmp); got.code != code || !strings.Contains(got.stderr, want) || len(left) > 0 {
			t.Errorf("%v: got %+v and the files %v, want exit code %d and %q", args, got, left, code, want)
		}
	}
	f(2, "--data and --ephemeral cannot be combined", "--data", "d")
	f(2, "cannot be combined", "--accept-metadata-loss")
	f(2, "log.dirs cannot be combined with --ephemeral", "--set", "log.dirs=d")
	f(2, "metadata.log.dir cannot be combined with --ephemeral", "--override", "metadata.log.dir=d")
	f(2, "needs --listen", "--advertise", "localhost:9092")
	f(2, "--ready-file is empty", "--ready-file", "")
	f(2, "is the configuration file", file, "--ready-file", file)
	f(1, "cannot create a file in", "--ready-file", filepath.Join(tmp, "missing", "ready"))
}

func TestEphemeralDefaultsYieldToTheConfiguration(t *testing.T) {
	file := filepath.Join(t.TempDir(), "server.properties")
	text := "listeners=PLAINTEXT://localhost:7000\ngroup.initial.rebalance.delay.ms=5\nlog.dirs=kept\nmetadata.log.dir=kept\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(file, listen, delay string) {
		t.Helper()
		o := gregor.Options{ConfigFile: file, Logger: slog.New(slog.DiscardHandler)}
		err := makeEphemeral(&o, "tmp", false)
		addTestDefaults(&o, false)
		got := launch.WrittenSettings(o)
		if err != nil || o.Listen != listen || o.DataDir != filepath.Join("tmp", "data") || got["metadata.log.dir"] != "" || got["group.initial.rebalance.delay.ms"] != delay {
			t.Errorf("got %+v, %v", o, err)
		}
	}
	f("", "127.0.0.1:0", "0")
	f(file, "", "5")
}

func TestConsumerLeavesItsGroupAfterBrokenPipe(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no SIGPIPE")
	}
	t.Setenv("GREGOR_BROKER", gregortest.NewBroker(t, gregortest.Set("offsets.topic.num.partitions=1")).Addr())
	mustRun(t, "", "topics create t")
	mustRun(t, strings.Repeat(strings.Repeat("x", 999)+"\n", 1000), "produce t")
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `{ gregor consume t --group g --to-end; echo "$?" >&2; } | head -1 >/dev/null`).CombinedOutput()
	if err != nil || !strings.HasSuffix(string(out), "141\n") {
		t.Errorf("got %q, %v; want the exit code of SIGPIPE", out, err)
	}
	mustRun(t, "", "groups reset g t --to beginning --execute") // fails while the group has a member
}
