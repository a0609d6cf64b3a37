package registrynode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/web"
)

// Limits of the listener.
const (
	headerTimeout  = 10 * time.Second
	requestTimeout = 30 * time.Second // for reading a request, and for answering it
	idleTimeout    = 30 * time.Second
	drainTimeout   = time.Second // at shutdown
	headerMax      = 64 << 10
)

// A Node is the schema registry of a broker. A nil *Node has none, and its methods do nothing.
type Node struct {
	maker    host.Maker
	listener net.Listener // nil without gregor.registry.listener
	scheme   string
	logger   *slog.Logger
	started  *component.Stack

	// Set by Make.
	o        Options
	registry host.Registry
}

// Options are the components that a registry uses. All fields are required.
type Options struct {
	NodeID       int32
	ClusterID    string
	Quorum       *quorum.Quorum
	Settings     *settings.Settings
	Replicas     *replica.Manager
	Peers        *rpc.Peers
	Groups       *group.Coordinator
	TopicCreator *rpc.TopicCreator
	Controller   interface {
		StoreRegistryProgress(context.Context, extension.RegistryProgress) (extension.RegistryProgress, error)
	}
	Channels    *channels.Set
	Web         *web.Server
	Connections int
	Memory      host.Memory
	ReadOnly    bool // see host.Node
	Now         func() time.Time

	RecordChanges    audit.Recorder
	Holds            hold.Gate
	Current          func() bool // see host.Cluster
	TierMayHaveRival func() bool // see tiering.Tier.MayHaveRival
}

// Bind opens gregor.registry.listener, if it is set. It returns nil if maker is nil or the node is not a broker.
func Bind(ctx context.Context, c *config.Broker, maker host.Maker, network hostenv.Network, logger *slog.Logger, started *component.Stack) (*Node, error) {
	address, err := c.RegistryListener()
	switch {
	case err != nil:
		return nil, err
	case !c.IsBroker() && address != "":
		logger.Warn("config has no effect", "key", config.RegistryListenerKey, "reason", "only brokers serve the schema registry")
	case maker == nil && address != "":
		return nil, fmt.Errorf("%s is set, but this program does not include the registry; use the package github.com/gregor-kafka/gregor/schemaregistry", config.RegistryListenerKey)
	}
	if maker == nil || !c.IsBroker() {
		return nil, nil
	}
	n := &Node{maker: maker, scheme: "http", logger: logger, started: started}
	if address == "" {
		return n, nil
	}
	if c.Bool("gregor.registry.tls") {
		n.scheme = "https"
	}
	if n.listener, err = network.Listen(ctx, "tcp", address); err != nil {
		return nil, fmt.Errorf("%s: %w", config.RegistryListenerKey, err)
	}
	hostenv.WarnOfSharedPort(logger, n.listener)
	n.listener = newEarlyListener(n.listener)
	started.OnStop("listener of the schema registry", func(context.Context) error {
		n.listener.Close() // already closed if the server was started
		return nil
	})
	return n, nil
}

// Make creates the registry, but starts nothing.
func (n *Node) Make(c *config.Broker, o Options) {
	if n == nil {
		return
	}
	n.o = o
	n.registry = n.maker(host.Node{Cluster: newCluster(c, o), ID: o.NodeID, ClusterID: o.ClusterID, Authorizer: o.Channels.Authorizer, Now: o.Now, Logger: n.logger, RecordChanges: o.RecordChanges, ReadOnly: o.ReadOnly, Memory: o.Memory, Level: c.RegistryLevel()})
	o.Web.Collect(web.Registry(n.registry.Status))
	n.started.OnStop("schema registry", func(context.Context) error {
		n.registry.Close()
		return nil
	})
}

// Registry returns what Make has created, or nil.
func (n *Node) Registry() host.Registry {
	if n == nil {
		return nil
	}
	return n.registry
}

// Features returns what the broker announces when it registers.
func (n *Node) Features() []metadata.BrokerFeature {
	if n == nil {
		return nil
	}
	return []metadata.BrokerFeature{registrystate.Announce(n.listener != nil)}
}

// Apply starts the registry once any broker has a listener, because this one may become the leader of its topic.
func (n *Node) Apply(d *metadata.Delta) {
	if n != nil && len(d.Brokers) > 0 && registrystate.Enabled(d.After) {
		n.registry.Start()
	}
}

// Serve begins to answer requests on the listener. guard wraps the handler.
func (n *Node) Serve(entrance channels.Entrance, guard func(http.Handler) http.Handler) {
	if n != nil && registrystate.Enabled(n.o.Quorum.Image()) {
		n.registry.Start()
	}
	if n == nil || n.listener == nil {
		return
	}
	access := entrance.RegistryAccess()
	handler := guard(n.registry.Handler(access.Authenticate))
	var open atomic.Int64
	base, cancel := context.WithCancel(context.Background())
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if open.Load() > int64(n.o.Connections)*3/4 { // idle connections must not keep new clients out
				w.Header().Set("Connection", "close")
			}
			handler.ServeHTTP(w, r)
		}),
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				open.Add(1)
			case http.StateClosed:
				open.Add(-1)
			}
		},
		ReadHeaderTimeout: headerTimeout, ReadTimeout: requestTimeout, WriteTimeout: requestTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: headerMax,
		BaseContext: func(net.Listener) context.Context { return base },
		ErrorLog:    slog.NewLogLogger(n.logger.Handler(), slog.LevelDebug),
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := server.Serve(web.Access{TLS: access.TLS()}.Listener(web.Limit(n.listener, n.o.Connections))); !errors.Is(err, http.ErrServerClosed) {
			n.logger.Error("the listener of the schema registry has failed; it is unavailable until the node restarts", "err", err)
		}
	}()
	n.started.OnStop("HTTP server of the schema registry", func(ctx context.Context) error {
		ctx, stop := context.WithTimeout(ctx, drainTimeout)
		defer stop()
		_ = server.Shutdown(ctx) // the remaining requests are canceled
		cancel()
		_ = server.Close()
		<-done
		return nil
	})
}

// URL returns the address of the listener, or "".
func (n *Node) URL() string {
	if n == nil || n.listener == nil {
		return ""
	}
	return (&url.URL{Scheme: n.scheme, Host: n.listener.Addr().String()}).String()
}

// Status never waits.
func (n *Node) Status() host.Status {
	if n == nil {
		return host.Status{}
	}
	s := n.registry.Status()
	s.Problems = append(s.Problems, unvalidatedReplicas(n.o.Quorum.Image())...)
	return s
}

// Snapshot implements backup.SchemaSource.
func (n *Node) Snapshot(unchanged int64) (schemas backup.Schemas, offset int64, _ error) {
	if n == nil || !registrystate.Exists(n.o.Quorum.Image()) {
		return nil, -1, nil
	}
	n.registry.Start()
	records, offset, err := n.registry.Snapshot(unchanged)
	if errors.Is(err, host.ErrNotCurrent) {
		err = backup.ErrLoading
	}
	for _, r := range records {
		schemas = append(schemas, backup.SchemaRecord{Key: string(r.Key), Value: string(r.Value), Timestamp: r.Timestamp})
	}
	return schemas, offset, err
}
