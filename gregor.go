package gregor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/broker/envconfig"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/vfs"
)

// Defaults for [Options.DataDir] and [Options.Listen].
const (
	DefaultDataDir = "gregor-data"
	DefaultListen  = "127.0.0.1:9092"
)

// Options configure a broker. The zero value is a single-node cluster that listens on [DefaultListen] and keeps its
// data in [DefaultDataDir].
type Options struct {
	// ConfigFile is the path of a server.properties file in Kafka's format. It is optional.
	ConfigFile string
	// Set lists server.properties settings as "key=value". They override ConfigFile.
	Set []string
	// DataDir is the directory for logs and metadata, or a comma-separated list of directories. Start creates it if
	// necessary. If it is not empty, it overrides log.dirs.
	DataDir string
	// Listen is the host:port of a PLAINTEXT listener for clients. Port 0 picks a free port, which Broker.Addr returns.
	// If it is not empty, it replaces the listeners key, so leave it empty to configure TLS, SASL or a controller listener.
	// On the operating system's network, a listener on 127.0.0.1 or localhost also serves ::1.
	Listen string
	// Advertise is the host:port that clients are told to connect to, if that differs from Listen, as it does in a
	// container. If it is not empty, it replaces advertised.listeners.
	Advertise string
	// HTTP is the host:port on which to serve /metrics and /health. If it is not empty, it overrides
	// gregor.http.listener. By default there is no HTTP port.
	HTTP string
	// Tier turns on tiered storage and names its store, as s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or
	// file:///PATH. If it is not empty, it overrides gregor.tier. Only topics with remote.storage.enable=true are tiered.
	Tier string

	// Environment lists variables as "NAME=value", usually those of os.Environ. If it is not nil, the broker reads its
	// configuration as the Kafka container images of Apache, Bitnami and Confluent do, like gregor serve --env. The
	// variables override ConfigFile, and Set and the other fields override them. See docs/container.md#environment-variables in the
	// repository.
	Environment []string

	// ClusterID is the ID of a new cluster, usually 22 characters from kafka-storage random-uuid. Give all nodes the
	// same one. Start fails if a data directory or a running controller has another ID. If it is empty, a new cluster
	// gets a random ID.
	ClusterID string

	// AddSCRAM lists the initial SCRAM users of a new cluster, in the syntax of kafka-storage format --add-scram:
	// "SCRAM-SHA-256=[name=alice,password=secret]". Give all controllers the same list. An existing cluster gets only
	// the users whose mechanism has no user yet.
	AddSCRAM []string

	// The next three options allow a startup that Start would otherwise reject to protect data. Set one only for the
	// startup that needs it, after reading docs/recovery.md in the repository.

	// TakeOverAsOnlyVoter makes this node the only voter of the metadata quorum. The other voters must never return
	// with their old data.
	TakeOverAsOnlyVoter bool
	// AcceptMetadataLoss starts with the remaining metadata when part of the metadata log is missing or corrupt.
	AcceptMetadataLoss bool
	// PutAsideStrays renames every partition directory that is not in the metadata, adding the suffix -stray.
	PutAsideStrays bool

	// Logger receives the broker's log. If it is nil, nothing is logged. Its handler is called while requests are
	// served, so it must not block.
	Logger *slog.Logger

	// FS is the file system that holds the data directories. If it is nil, the operating system's is used. On any other,
	// such as vfs.NewMem(), the broker does not create the socket gregor.sock for the gregor command.
	FS vfs.FS
	// TierFS is the file system that holds the folder of tiered storage (gregor.tier=file:///PATH). All brokers of a
	// cluster must share it. If it is nil, the folder is on the same file system as the data directories.
	TierFS vfs.FS
	// Network provides the broker's listeners and connections. If it is nil, the operating system's network is used.
	Network Network
	// Random replaces the system's randomness, to make IDs and replica placement repeatable in tests. It returns a stream
	// of bytes for a named purpose. Calls with the same purpose must continue the same stream, and the stream must be
	// safe for concurrent use and never fail.
	Random func(purpose string) io.Reader

	// Process is reserved for the gregor command and the package schemaregistry, which add the web console, systemd
	// notifications and the registry through it. Its type is internal, so other programs do not set it.
	Process *broker.Process
}

// A Network provides a broker's listeners and outgoing connections. Implement it to run a broker on a simulated or
// overlay network.
type Network interface {
	// Listen is like net.ListenConfig.Listen.
	Listen(ctx context.Context, network, address string) (net.Listener, error)
	// Dial is like net.Dialer.DialContext.
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// LookupNetIP is like net.Resolver.LookupNetIP.
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
	// Name returns the host name under which other machines reach this one, like os.Hostname.
	Name() (string, error)
}

// A Broker is a running node. Call [Broker.Close] to shut it down. Its methods are safe for concurrent use.
type Broker struct{ b *broker.Broker }

// Start starts a broker, and returns when it is ready for clients. It formats empty data directories, and recovers the
// logs after a crash. In a multi-node cluster it also waits for the metadata quorum, so start the voters of a new
// cluster concurrently.
//
// ctx limits only the startup; cancelling it later does not stop the broker. Start fails if, for example, a setting is
// invalid, a port is in use, or a data directory is locked by another broker or belongs to another node.
func Start(ctx context.Context, o Options) (*Broker, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	c, err := o.config()
	if err != nil {
		return nil, err
	}
	id := broker.ClusterID{ID: c.ClusterID, RequiredBy: c.ClusterIDVariable}
	if o.ClusterID != "" {
		id = broker.ClusterID{ID: o.ClusterID, RequiredBy: "the configured cluster ID"}
	}
	var process broker.Process
	if o.Process != nil {
		process = *o.Process
	}
	b, err := broker.Start(ctx, broker.Options{
		Config: c.Broker, AddSCRAM: slices.Concat(c.AddSCRAM, o.AddSCRAM), ClusterID: id, Logger: o.Logger, Process: process,
		Env: broker.Env{FS: o.FS, TierFS: o.TierFS, Network: o.Network, Random: o.Random},
	})
	if err != nil {
		return nil, c.Explain(err)
	}
	return &Broker{b}, nil
}

// config reads the configuration file and the environment, and applies the other options on top. It logs any warnings.
func (o Options) config() (*envconfig.Result, error) {
	if err := config.CheckClusterID(o.ClusterID); err != nil {
		return nil, fmt.Errorf("cluster ID %w", err)
	}
	defaults := config.NodeDefaults()
	if o.Process != nil {
		defaults = append(defaults, o.Process.Defaults...)
	}
	c, err := envconfig.Load(config.Input{Source: o.ConfigFile, Overrides: o.overrides(), Defaults: defaults, FS: o.FS}, o.Environment, o.ClusterID)
	if err != nil {
		return nil, err
	}
	report := c.Report
	for _, line := range report.Summary(config.SeverityInfo) {
		o.Logger.Info(line)
	}
	for _, line := range report.Summary(config.SeverityWarning) {
		o.Logger.Warn(line)
	}
	return c, report.Err()
}

func (o Options) overrides() []string {
	set := append([]string(nil), o.Set...)
	if o.DataDir != "" {
		set = append(set, "log.dirs="+o.DataDir)
	}
	if o.Listen != "" {
		set = append(set, "listeners=PLAINTEXT://"+o.Listen)
	}
	if o.Tier != "" {
		set = append(set, config.TierKey+"="+o.Tier)
	}
	if o.HTTP != "" {
		set = append(set, "gregor.http.listener="+o.HTTP)
	}
	for key, permitted := range map[string]bool{
		"gregor.take.over.as.only.voter": o.TakeOverAsOnlyVoter, "gregor.accept.metadata.loss": o.AcceptMetadataLoss, "gregor.put.aside.strays": o.PutAsideStrays,
	} {
		if permitted {
			set = append(set, key+"=true")
		}
	}
	if o.Advertise != "" {
		set = append(set, "advertised.listeners=PLAINTEXT://"+o.Advertise)
	}
	return set
}

// Addr returns the host:port on which the broker listens. Use it as the clients' bootstrap server.
func (b *Broker) Addr() string { return b.b.Addr() }

// ServesClients reports whether the node has the broker role. It is false for process.roles=controller, in which case
// [Broker.Addr] returns the address of the controller listener.
func (b *Broker) ServesClients() bool { return b.b.API() != nil }

// AdvertisedAddr returns the host:port that Metadata responses tell clients to connect to.
func (b *Broker) AdvertisedAddr() string { return b.b.AdvertisedAddr() }

// SecurityProtocol returns the security protocol of the listener at [Broker.Addr]: PLAINTEXT, SSL, SASL_PLAINTEXT or
// SASL_SSL.
func (b *Broker) SecurityProtocol() string { return b.b.SecurityProtocol() }

// ControllerAddr returns the host:port at which other nodes reach this node's controller, for their
// controller.quorum.bootstrap.servers. It returns "" if the node has no controller listener.
func (b *Broker) ControllerAddr() string { return b.b.ControllerAddr() }

// HTTPAddr returns the host:port that serves /metrics and /health, or "" if there is no HTTP port. On the operating
// system's file system, both are also served on the Unix socket gregor.sock in the first data directory.
func (b *Broker) HTTPAddr() string { return b.b.HTTPAddr() }

// HTTPURL returns [Broker.HTTPAddr] as a URL, or "" if there is no HTTP port. The scheme is https if gregor.http.tls is
// set, and http otherwise.
func (b *Broker) HTTPURL() string { return b.b.HTTPURL() }

// RegistryURL returns the address of the broker's schema registry, or "" if it serves none. Package schemaregistry adds one.
func (b *Broker) RegistryURL() string { return b.b.RegistryURL() }

// TierURL returns the store of tiered storage as a URL without parameters, or "" if the node uses none.
func (b *Broker) TierURL() string { return b.b.TierURL() }

// DataDirs returns the absolute paths of the data directories.
func (b *Broker) DataDirs() []string {
	var dirs []string
	for _, d := range b.b.DataDirs() {
		if abs, err := filepath.Abs(d); err == nil {
			d = abs
		}
		dirs = append(dirs, d)
	}
	return dirs
}

// ClusterID returns the cluster ID. It is stored in meta.properties, so it stays the same across restarts.
func (b *Broker) ClusterID() string { return b.b.ClusterID() }

// NodeID returns the broker's node.id.
func (b *Broker) NodeID() int32 { return b.b.NodeID() }

// Done returns a channel that is closed when the broker has been closed or has hit a fatal error, such as the failure
// of its last data directory. After a fatal error, call [Broker.Close], which returns the cause.
func (b *Broker) Done() <-chan struct{} { return b.b.Done() }

// Close shuts the broker down cleanly. It stops serving, flushes and closes every log, and marks the data directories
// as clean so that the next startup needs no recovery. It is safe to call Close more than once.
//
// If ctx ends first, Close returns an error and leaves the directories as a crash would. No record that was
// acknowledged and flushed is lost, but the next startup has to recover the logs.
func (b *Broker) Close(ctx context.Context) error {
	err := b.b.Close(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("shutdown timed out before every log was closed: %w", err)
	}
	return err
}
