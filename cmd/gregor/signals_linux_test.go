package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/testcluster"
)

// A serverProcess is a child process that runs a node, with its files in a directory of its own.
type serverProcess struct {
	*exec.Cmd
	t   *testing.T
	dir string
}

// startServer runs a shell command that starts a node from server.properties. Its output goes to logs/kafkaServer.out.
func startServer(t *testing.T, settings, command string) *serverProcess {
	p := &serverProcess{Cmd: exec.Command("sh", "-c", "mkdir logs && { "+command+"; } >>logs/kafkaServer.out 2>&1"), t: t, dir: socketDir(t)}
	p.Dir, p.Env = p.dir, append(os.Environ(), "LOG_DIR=logs")
	if err := os.WriteFile(filepath.Join(p.dir, "server.properties"), []byte("log.dirs=data\n"+settings), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Process.Kill()
		p.Wait()
	})
	return p
}

func (p *serverProcess) output() string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "logs", "kafkaServer.out"))
	return string(text)
}

func (p *serverProcess) await(what string, done func() bool) {
	p.t.Helper()
	for began := time.Now(); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			p.t.Fatalf("timed out waiting for %s:\n%s", what, p.output())
		}
	}
}

func (p *serverProcess) health(flags ...string) (output string, ok bool) {
	out, err := exec.Command("gregor", append([]string{"health", "--data", filepath.Join(p.dir, "data")}, flags...)...).CombinedOutput()
	return string(out), err == nil
}

func (p *serverProcess) ready() bool {
	_, ok := p.health()
	return ok
}

func (p *serverProcess) stoppedCleanly() bool {
	_, err := os.Stat(filepath.Join(p.dir, "data", ".kafka_cleanshutdown"))
	_, live := p.health("--live")
	return err == nil && !live
}

const freeListener = "listeners=PLAINTEXT://127.0.0.1:0\n"

func TestSignalsAsInKafka(t *testing.T) {
	t.Parallel()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // under nohup, the children would otherwise inherit that it is ignored
	for _, command := range []string{"serve", "kafka-server-start"} {
		p := startServer(t, freeListener, "exec gregor "+command+" server.properties")
		p.await("the startup", p.ready)
		p.Process.Signal(syscall.SIGQUIT)
		p.await("the goroutines", func() bool { return strings.Contains(p.output(), ".runProgram") })
		if !p.ready() {
			t.Fatalf("%s did not survive SIGQUIT:\n%s", command, p.output())
		}
		p.Process.Signal(syscall.SIGHUP)
		if err := p.Wait(); err != nil || !p.stoppedCleanly() {
			t.Errorf("%s did not shut down cleanly on SIGHUP: %v\n%s", command, err, p.output())
		}
	}
}

func TestServeKeepsNohup(t *testing.T) {
	t.Parallel()
	p := startServer(t, freeListener, "trap '' HUP; exec gregor serve server.properties")
	p.await("the startup", p.ready)
	p.Process.Signal(syscall.SIGHUP)
	p.Process.Signal(syscall.SIGQUIT)
	p.await("the goroutines", func() bool { return strings.Contains(p.output(), "goroutine profile") })
	if !p.ready() {
		t.Errorf("an ignored SIGHUP has stopped the node:\n%s", p.output())
	}
}

// The node ID is one that no other process on the machine has, so that the test stops only its own daemon.
func TestServerStop(t *testing.T) {
	t.Parallel()
	id := 1_000_000_000 + os.Getpid()
	stop := func(option string, env ...string) string {
		cmd := exec.Command("gregor", "kafka-server-stop", option)
		cmd.Env = append(os.Environ(), append([]string{"SIGNAL="}, env...)...)
		out, _ := cmd.CombinedOutput()
		return fmt.Sprint(cmd.ProcessState.ExitCode(), " ", string(out))
	}
	own := fmt.Sprint("--node-id=", id)
	p := startServer(t, freeListener+fmt.Sprintln("node.id =", id), "exec gregor kafka-server-start -daemon server.properties")
	t.Cleanup(func() { stop(own, "SIGNAL=KILL") })
	p.await("the startup", p.ready)
	f := func(got, want string) {
		t.Helper()
		if !strings.HasPrefix(got, want) || !p.ready() {
			t.Fatalf("got %q, want %q and a running node", got, want)
		}
	}
	f(stop(fmt.Sprint("--node-id=", id+500_000_000)), "1 No kafka server to stop")
	f(stop("--node-id=", "SIGNAL=0"), "1 USAGE")
	f(stop(own, "SIGNAL=NOTHING"), "1 kafka-server-stop: process ")
	if got := stop(own); got != "0 " {
		t.Fatalf("got %q, want success", got)
	}
	p.await("a clean shutdown", p.stoppedCleanly)
}

func TestSocketWhileWaitingForVoters(t *testing.T) {
	t.Parallel()
	var addresses []any
	for range 2 { // the other voters accept connections and never respond
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		addresses = append(addresses, l.Addr())
	}
	own, release, err := testcluster.ReserveAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	addresses = append(addresses, own[0])
	const node = "node.id=3\nprocess.roles=broker,controller\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://127.0.0.1:0,CONTROLLER://%[3]v\n"
	for _, quorum := range []string{"controller.quorum.voters=1@%[1]v,2@%[2]v,3@%[3]v", "controller.quorum.bootstrap.servers=%[1]v,%[2]v,%[3]v"} {
		p := startServer(t, fmt.Sprintf(node+quorum, addresses...), "exec gregor serve server.properties")
		p.await("a response", func() bool {
			_, live := p.health("--live")
			return live
		})
		if text, ready := p.health(); ready || !strings.Contains(text, "voters") {
			t.Errorf("%s: got %q, want a node that waits for the voters", quorum, text)
		}
		p.Process.Signal(syscall.SIGTERM)
		p.Wait()
	}
}
