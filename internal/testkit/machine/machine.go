// Package machine simulates a computer that runs one broker process at a time: a host on an in-memory network, and an
// in-memory disk. The test harness, the simulator and gregortest all build their nodes on it.
//
// Go cannot terminate goroutines, so killing a process means disconnecting it from the disk, the network and the log.
// The caller then closes the broker to end its goroutines, which can no longer affect anything.
package machine

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Machine is a host and its disk. It is not safe for concurrent use.
type Machine struct {
	Name string
	Host *memnet.Host
	// Disk is the disk of the current or next process. Kill replaces the value. The caller may replace it too while no
	// process is running, to simulate a power loss or a new disk.
	Disk *vfs.Mem

	process *Process // the latest one, unless it was killed
}

// New adds a machine with an empty disk to the network.
func New(network *memnet.Network, name string) *Machine {
	return &Machine{Name: name, Host: network.AddHost(name), Disk: vfs.NewMem()}
}

// NewProcess returns the process for the next run of a broker. The previous one must have exited or been killed.
func (m *Machine) NewProcess() *Process {
	m.process = &Process{Host: m.Host}
	return m.process
}

// Kill acts like SIGKILL on the latest process. Its connections are reset and its file operations fail. Everything that
// it wrote stays on Disk, synced or not.
func (m *Machine) Kill() { m.end(m.Host.Kill) }

// Exit is like Kill, but the connections end as they do on Linux; see memnet.Host.Exit.
func (m *Machine) Exit() { m.end(m.Host.Exit) }

func (m *Machine) end(disconnect func()) {
	if m.process == nil {
		return
	}
	m.process.killed.Store(true)
	m.process, m.Disk = nil, m.Disk.Kill()
	disconnect()
}

// A Process is one run of a broker, and implements the broker's Network. Once killed, it can neither listen nor connect.
// Otherwise a killed controller could still hand over its leadership. A Process is safe for concurrent use.
type Process struct {
	*memnet.Host
	killed atomic.Bool
}

// Killed reports whether the process has been killed.
func (p *Process) Killed() bool { return p.killed.Load() }

// Listen is memnet.Host.Listen until the process is killed.
func (p *Process) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	if p.killed.Load() {
		return nil, net.ErrClosed
	}
	return p.Host.Listen(ctx, network, address)
}

// Dial is memnet.Host.Dial until the process is killed.
func (p *Process) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if p.killed.Load() {
		return nil, net.ErrClosed
	}
	nc, err := p.Host.Dial(ctx, network, address)
	if err == nil && p.killed.Load() { // killed while connecting
		return nil, errors.Join(net.ErrClosed, nc.Close())
	}
	return nc, err
}

// Logger returns a logger that writes to h until the process is killed.
func (p *Process) Logger(h slog.Handler) *slog.Logger { return slog.New(processHandler{h, p}) }

type processHandler struct {
	slog.Handler
	p *Process
}

func (h processHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return !h.p.killed.Load() && h.Handler.Enabled(ctx, level)
}

func (h processHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return processHandler{h.Handler.WithAttrs(attrs), h.p}
}

func (h processHandler) WithGroup(name string) slog.Handler {
	return processHandler{h.Handler.WithGroup(name), h.p}
}
