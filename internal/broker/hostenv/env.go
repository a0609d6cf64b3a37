package hostenv

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/vfs"
)

// An Env is what a broker uses of the machine that it runs on. Brokers in one process share only what their Envs share.
// A nil field selects the host's. In a testing/synctest bubble a broker runs on the bubble's clock.
type Env struct {
	FS      vfs.FS // holds the log directories; gregor.sock exists only on the host's
	Network Network

	// TierFS holds a tier that is a folder. Nil means FS. TierStore, if not nil, replaces the configured store; the
	// configuration must still turn tiered storage on. The brokers of a cluster must share either.
	TierFS    vfs.FS
	TierStore objectstore.Store

	// Random returns the random stream for a purpose. All IDs, replica placements, names and delays come from it. Calls
	// with the same purpose continue the same stream, even for the next broker that starts in this Env. The streams
	// must never fail and must be safe for concurrent use. See random.Seeded.
	Random func(purpose string) io.Reader

	// ReadFile reads files that the configuration names, such as certificates, keys and tokens.
	ReadFile func(path string) ([]byte, error)

	// Java holds the system properties that name a JAAS file and krb5.conf. The host's are those in KAFKA_OPTS.
	Java *jaas.Runtime

	// Now is the clock for timestamps, retention and broker sessions. Timers do not use it.
	Now func() time.Time
	// Descriptors returns the broker's limit of file descriptors, for files and connections together.
	Descriptors func() (int, error)
	// Memory returns the heap limit in bytes, or 0 if there is none. The result may change while the broker runs, so
	// components use budget.Pools.Heap, which follows it.
	Memory func() int64
	// MachineMemory returns what the heap limit could be on this machine, or 0 if that is unknown. It limits the state of
	// a broker that has no heap limit.
	MachineMemory func() int64

	// Cores returns the number of cores that the broker may use.
	Cores func() int

	// FalseAlarm makes the failure detectors wrong, so that tests can show that safety does not depend on them. They ask
	// it a few times per second about each node that they watch, and treat the node as failed if it returns true. It
	// must be safe for concurrent use. Nil means never.
	FalseAlarm func(node int32) bool
	// Paused reports whether a test is simulating a pause of the process, whose goroutines it cannot stop. The broker does
	// not count that time as running. It must be safe for concurrent use. Nil means never.
	Paused func() bool
}

// A Network connects a broker to clients and other nodes. Listen, Dial and LookupNetIP behave like the methods of
// net.ListenConfig, net.Dialer and net.Resolver.
type Network interface {
	Listen(ctx context.Context, network, address string) (net.Listener, error)
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	// Name returns this machine's host name.
	Name() (string, error)
}

// virtualDescriptors is the descriptor limit of a broker that uses neither the host's files nor its network.
const virtualDescriptors = 1 << 20

// Complete returns w with the defaults for its nil fields.
func (w Env) Complete() Env {
	if w.Descriptors == nil {
		w.Descriptors = hostDescriptors
		if w.FS != nil && w.Network != nil {
			w.Descriptors = func() (int, error) { return virtualDescriptors, nil }
		}
	}
	if w.Memory == nil {
		w.Memory = memlimit.Heap
		if w.FS != nil && w.Network != nil {
			w.Memory = func() int64 { return 0 }
		}
	}
	if w.MachineMemory == nil {
		w.MachineMemory = memlimit.Machine
		if w.FS != nil && w.Network != nil {
			w.MachineMemory = func() int64 { return 0 }
		}
	}
	if w.Cores == nil {
		w.Cores = func() int { return runtime.GOMAXPROCS(0) }
		if w.FS != nil && w.Network != nil {
			w.Cores = func() int { return 1 }
		}
	}
	if w.Now == nil {
		w.Now = time.Now
	}
	if w.Random == nil {
		w.Random = random.Host
	}
	if w.ReadFile == nil {
		w.ReadFile = hostFile
	}
	if w.Java == nil {
		w.Java = hostJava()
	}
	if w.Network == nil {
		w.Network = hostNetwork{}
	}
	return w
}

// FileSystem returns the file system of the log directories. It calls giveBack to free descriptors when none are left.
func (w Env) FileSystem(giveBack func()) vfs.FS {
	if w.FS == nil {
		return vfs.OnShortage(vfs.OS, giveBack)
	}
	return vfs.OnShortage(w.FS, giveBack)
}

// TierFileSystem returns the file system of a tier that is a folder.
func (w Env) TierFileSystem() vfs.FS {
	switch {
	case w.TierFS != nil:
		return w.TierFS
	case w.FS != nil:
		return w.FS
	}
	return vfs.OS
}

// hostFileMax limits the size of a key store or other configured file.
const hostFileMax = 16 << 20

// hostFile reads a regular file. It rejects others, because opening a pipe could block metadata changes.
func hostFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return vfs.ReadFile(vfs.OS, path, hostFileMax)
}

func hostJava() *jaas.Runtime { return jaas.NewRuntime(os.Getenv(jaas.OptionsVariable)) }

// DefaultNetwork returns the Network that an Env has by default. Its listeners on 127.0.0.1 also serve ::1.
func DefaultNetwork() Network { return hostNetwork{} }

// hostNetwork is the network of the host.
type hostNetwork struct{}

// Listen implements Network.
func (hostNetwork) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	return listenOnLocalhost(network, address, func(network, address string) (net.Listener, error) {
		return new(net.ListenConfig).Listen(ctx, network, address)
	})
}

// Dial implements Network.
func (hostNetwork) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

// LookupNetIP implements Network.
func (hostNetwork) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, network, host)
}

// Name implements Network.
func (hostNetwork) Name() (string, error) { return os.Hostname() }
