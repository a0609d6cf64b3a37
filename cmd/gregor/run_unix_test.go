//go:build unix

package main

import (
	"bufio"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// runProcess returns gregor run with a temporary directory of its own.
func runProcess(t *testing.T, args ...string) (cmd *exec.Cmd, leftFiles func() bool) {
	tmp := t.TempDir()
	cmd = exec.Command("gregor", append([]string{"run"}, args...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp)
	return cmd, func() bool {
		left, err := os.ReadDir(tmp)
		return len(left) > 0 || err != nil
	}
}

func TestRunGivesTheCommandACluster(t *testing.T) {
	t.Parallel()
	script := `echo hello | gregor produce t && gregor consume t --from beginning --to-end -b "$BROKERS" && gregor schemas list >/dev/null`
	cmd, leftFiles := runProcess(t, "--topic", "t:2", "--registry", "--export", "BROKERS", "-s", "auto.create.topics.enable=false", "sh", "-c", script)
	if out, err := cmd.Output(); string(out) != "hello\n" || err != nil || leftFiles() {
		t.Errorf("got %q and %v, want the record and no files", out, err)
	}
}

func TestRunExitCodes(t *testing.T) {
	t.Parallel()
	f := func(wantCode int, wantText string, args ...string) {
		t.Helper()
		cmd, leftFiles := runProcess(t, args...)
		out, _ := cmd.CombinedOutput()
		if code := cmd.ProcessState.ExitCode(); code != wantCode || !strings.Contains(string(out), wantText) || leftFiles() {
			t.Errorf("%q: got %d and %s, want %d, %q and no files", args, code, out, wantCode, wantText)
		}
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	_, port, _ := net.SplitHostPort(taken.Addr().String())
	f(42, "log ends with:\nnode 1: ", "--", "sh", "-c", "exit 42")
	f(128+int(syscall.SIGKILL), "exited with 137", "sh", "-c", "kill -9 $$")
	f(-1, "", "sh", "-c", "kill -INT $$") // gregor dies of the same signal
	f(exitNoCluster, port, "--port", port, "true")
	f(exitNoCluster, "did you mean num.partitions?", "--set", "num.partition=2", "true")
	f(exitCannotExecute, "cannot execute", os.DevNull)
	f(exitNotFound, "no-such-command", "no-such-command")
	f(2, "want name:password", "--user", "alice", "true")
}

func TestRunKeepsNohup(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("sh", "-c", `trap '' HUP; gregor run sh -c 'kill -HUP $$ $PPID; echo alive'`).Output()
	if string(out) != "alive\n" || err != nil {
		t.Errorf("got %q and %v", out, err)
	}
}

func TestRunPassesOnSignalsAndLeavesNothing(t *testing.T) {
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGKILL} {
		if signal == syscall.SIGKILL && runtime.GOOS != "linux" {
			continue // the command would go on
		}
		// The command's cleanup needs the broker.
		cmd, leftFiles := runProcess(t, "sh", "-c", `trap 'gregor topics create last; exit $((7 + $?))' INT TERM; echo "$GREGOR_BROKER"; while :; do sleep 0.05; done`)
		if signal == syscall.SIGKILL {
			cmd, leftFiles = runProcess(t, "sh", "-c", `echo "$GREGOR_BROKER"; exec sleep 600`)
		}
		pipe, _ := cmd.StdoutPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		out := bufio.NewReader(pipe)
		line, _ := out.ReadString('\n')
		address := strings.TrimSpace(line)
		cmd.Process.Signal(signal)
		io.Copy(io.Discard, out) // ends with the command
		cmd.Wait()
		if code := cmd.ProcessState.ExitCode(); signal != syscall.SIGKILL && code != 7 {
			t.Errorf("%v: got the exit code %d, want 7", signal, code)
		}
		for deadline := time.Now().Add(time.Minute); leftFiles(); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%v: files are left", signal)
			}
		}
		if c, err := net.Dial("tcp", address); err == nil {
			c.Close()
			t.Errorf("%v: the broker still listens", signal)
		}
	}
}
