//go:build unix

package launch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gregor-kafka/gregor"
	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/vfs"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

// socketPath returns a path that is short enough for a socket, which one in t.TempDir may not be.
func socketPath(t *testing.T) string {
	dir := must(os.MkdirTemp("", "notify"))
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "s")
}

// supervised returns a Process whose nodes report to a new socket, and a function that reads messages until all of the
// texts have arrived.
func supervised(ctx context.Context, t *testing.T, socket string) (*broker.Process, *Supervisor, func(...string) string) {
	c := must(net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket}))
	t.Cleanup(func() { c.Close() })
	variables := map[string]string{"NOTIFY_SOCKET": socket, "WATCHDOG_USEC": "40000"}
	p := new(broker.Process)
	s := Supervise(ctx, p, func(name string) string { return variables[name] }, slog.New(slog.DiscardHandler))
	return p, s, func(texts ...string) (all string) {
		t.Helper()
		c.SetReadDeadline(time.Now().Add(time.Minute))
		for buf := make([]byte, 4096); len(texts) > 0; {
			if strings.Contains(all, texts[0]) {
				texts = texts[1:]
				continue
			}
			n, err := c.Read(buf)
			if err != nil {
				t.Fatalf("waiting for %q: %v", texts[0], err)
			}
			all += string(buf[:n])
		}
		return all
	}
}

func TestNotifySocket(t *testing.T) {
	sockets := []string{socketPath(t)}
	if runtime.GOOS == "linux" {
		sockets = append(sockets, "@"+sockets[0])
	}
	for _, socket := range sockets {
		ctx, interrupt := context.WithCancel(t.Context())
		p, s, await := supervised(ctx, t, socket)
		b := must(Start(ctx, gregor.Options{Process: p, FS: vfs.NewMem(), Listen: "127.0.0.1:0"}))
		s.Ready()
		await("READY=1\n", "STATUS=ready\n", "WATCHDOG=1\n")
		interrupt()
		await("STOPPING=1\n")
		s.Close(Wait(ctx, b, gregor.Options{}))
	}
}

// The first voter of a new cluster is not ready, says why, and keeps systemd from restarting it.
func TestNotifyWhileWaitingForQuorum(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	p, s, await := supervised(ctx, t, socketPath(t))
	network := NewReservedPorts()
	ports := must(network.Reserve("127.0.0.1", 3)) // the other two never respond
	ended := make(chan error)
	go func() {
		_, err := Start(ctx, gregor.Options{Process: p, FS: vfs.NewMem(), Network: network, Set: []string{
			"node.id=1", "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:%d", ports[0]),
			fmt.Sprintf("controller.quorum.voters=1@127.0.0.1:%d,2@127.0.0.1:%d,3@127.0.0.1:%d", ports[0], ports[1], ports[2]),
		}})
		ended <- err
	}()
	if got := await("STATUS=starting: joining the cluster") + await("EXTEND_TIMEOUT_USEC=", "WATCHDOG=1"); strings.Contains(got, "READY") {
		t.Errorf("got %q", got)
	}
	interrupt()
	s.Close(<-ended)
}

func TestSendDatagramNeverBlocks(t *testing.T) {
	socket := socketPath(t)
	if sendDatagram(socket, "READY=1") == nil {
		t.Error("sent to a socket that does not exist")
	}
	defer must(net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket})).Close()
	for i := 0; sendDatagram(socket, "WATCHDOG=1") == nil; i++ {
		if i > 100_000 {
			t.Skip("the queue of a socket does not fill up on this system")
		}
	}
}

const readyLine = `{"bootstrapServers":"h:1","clusterId":"","pid":0,"nodes":null}` + "\n"

func TestReadyRegularFile(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "ready")
	check(t, os.WriteFile(name, []byte("stale"), 0o600))
	f := must(OpenReadyFile(name, nil, nil))
	if left := must(os.ReadDir(dir)); len(left) > 0 {
		t.Errorf("before the node is ready: %v", left)
	}
	check(t, f.Write(Readiness{BootstrapServers: "h:1"}))
	if got := string(must(os.ReadFile(name))); got != readyLine {
		t.Errorf("got %q", got)
	}
	check(t, f.Close())
	if left := must(os.ReadDir(dir)); len(left) > 0 {
		t.Errorf("after Close: %v", left)
	}

	f = must(OpenReadyFile(name, nil, nil))
	check(t, f.Write(Readiness{}))
	check(t, os.WriteFile(name+"2", nil, 0o600))
	check(t, os.Rename(name+"2", name))
	check(t, f.Close())
	if !exists(name) {
		t.Error("Close removed the file of another process")
	}

	own := must(os.Create(name))
	defer own.Close()
	for name, want := range map[string]string{
		dir: "is a directory", filepath.Join(dir, "missing", "ready"): "cannot create a file in", filepath.Join(name, "x"): "not a directory",
		"/dev/fd/99999": "was not passed", fmt.Sprint("/dev/fd/", own.Fd()): "was not passed",
	} {
		if _, err := OpenReadyFile(name, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestReadyPipes(t *testing.T) {
	expect := func(r *os.File, want string) {
		t.Helper()
		defer r.Close()
		if got := string(must(io.ReadAll(r))); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	fifo := filepath.Join(t.TempDir(), "fifo")
	check(t, unix.Mkfifo(fifo, 0o600))

	f := must(OpenReadyFile(fifo, nil, nil)) // the reader comes late
	check(t, f.Write(Readiness{BootstrapServers: "h:1"}))
	expect(must(os.Open(fifo)), readyLine)
	check(t, f.Close())

	f = must(OpenReadyFile(fifo, nil, nil)) // there never is a reader
	check(t, f.Write(Readiness{}))
	check(t, f.Close())
	if !exists(fifo) {
		t.Error("the FIFO was removed")
	}

	r, w, err := os.Pipe()
	check(t, err)
	inherited := must(unix.Dup(int(w.Fd())))
	w.Close()
	check(t, must(OpenReadyFile(fmt.Sprint("/dev/fd/", inherited), nil, nil)).Write(Readiness{BootstrapServers: "h:1"}))
	expect(r, readyLine)
}

func TestTempDirRemovesOnlyAbandonedDirectories(t *testing.T) {
	parent, old := t.TempDir(), time.Now().Add(-2*abandonedAge)
	live := must(NewTempDir(parent))
	abandoned, starting, unrelated := filepath.Join(parent, tempPrefix+"1"), filepath.Join(parent, tempPrefix+"2"), filepath.Join(parent, tempPrefix+"notes")
	for _, dir := range []string{abandoned, starting, unrelated} {
		check(t, os.Mkdir(dir, 0o700))
		if dir != unrelated {
			check(t, os.WriteFile(filepath.Join(dir, tempLock), nil, 0o600))
		}
	}
	for _, dir := range []string{abandoned, live.Path} {
		check(t, os.Chtimes(filepath.Join(dir, tempLock), old, old))
	}
	check(t, must(NewTempDir(parent)).Remove())
	if exists(abandoned) || !exists(starting) || !exists(unrelated) || !exists(live.Path) {
		t.Errorf("left: %v", must(os.ReadDir(parent)))
	}
	check(t, live.Remove())
	if len(must(os.ReadDir(parent))) != 2 {
		t.Errorf("left: %v", must(os.ReadDir(parent)))
	}
}

func TestWarnOfSandbox(t *testing.T) {
	var log strings.Builder
	o := gregor.Options{Set: []string{"log.dirs=/var/lib/gregor, /data1/new/logs"}, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	warnOfSandbox(o, func(dir string) error {
		return map[string]error{"/data1/new/logs": unix.ENOENT, "/data1/new": unix.ENOENT, "/data1": unix.EROFS}[dir]
	})
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "ReadWritePaths=/data1/new/logs ") {
		t.Errorf("got %s", got)
	}
}
