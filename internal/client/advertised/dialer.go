package advertised

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// queriedLifetime is how long the identity from a second connection counts for further connections to its address.
const queriedLifetime = 10 * time.Second

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// A dialer checks the connections of all clients that were created with its option.
type dialer struct {
	bootstrap []string // as host:port
	tunnel    bool
	opts      []kgo.Opt // for second connections, which are not checked
	connect   dialFunc

	mu   sync.Mutex
	seen map[string]sighting // by address; those of the bootstrap servers define the cluster
}

// A sighting is the latest identity that was found at an address.
type sighting struct {
	identity
	queried time.Time // zero unless it is from a second connection
}

// Checked returns a franz-go option that rejects connections to other clusters than that of the bootstrap servers. It must
// follow opts, which say how to connect and authenticate. With tunnel, all connections go to the first bootstrap server.
func Checked(bootstrap []string, tunnel bool, opts []kgo.Opt) (kgo.Opt, error) {
	d := &dialer{tunnel: tunnel, opts: append(slices.Clip(opts), kgo.DisableClientMetrics()), seen: map[string]sighting{}}
	settings, err := kgo.NewClient(append(slices.Clip(d.opts), kgo.SeedBrokers(bootstrap...))...)
	if err != nil {
		return nil, err
	}
	defer settings.Close()
	d.connect = settings.OptValue(kgo.Dialer).(dialFunc)
	for _, address := range bootstrap {
		d.bootstrap = append(d.bootstrap, WithPort(address))
	}
	return kgo.Dialer(d.dial), nil
}

// WithPort returns a bootstrap server's address as franz-go dials it.
func WithPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err != nil {
		return net.JoinHostPort(strings.Trim(address, "[]"), "9092")
	}
	return address
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if d.tunnel {
		address = d.bootstrap[0]
	}
	conn, err := d.connect(ctx, network, address)
	switch {
	case err == nil:
		return &checkedConn{Conn: conn, check: func(h handshake) error { return d.check(address, h) }}, nil
	case !slices.Contains(d.bootstrap, address):
		return nil, fmt.Errorf("%w (the address is from advertised.listeners of the cluster at %s)", err, d.named())
	}
	return nil, err
}

func (d *dialer) named() string { return strings.Join(d.bootstrap, ", ") }

// check returns an error if a new connection must not be used.
func (d *dialer) check(address string, h handshake) error {
	there, err := d.identify(address, h)
	switch {
	case slices.Contains(d.bootstrap, address): // the user has named it
	case err != nil:
		return err
	default:
		if err := d.compare(address, there); err != nil {
			return err
		}
	}
	// For another cluster ID than the expected one, franz-go starts again at the bootstrap servers.
	if want := h.request.ClusterID; h.misrouted() && want != nil && *want == there.clusterID {
		return otherBrokerError{address, h.request.NodeID, d.named()}
	}
	return nil
}

// identify returns the identity of the node that has completed a handshake, and records it.
func (d *dialer) identify(address string, h handshake) (identity, error) {
	if summary := summaryIn(h.response); summary != nil {
		id := identity{clusterID: summary.ClusterID, summary: summary, broker: isBroker(h.response)}
		d.record(address, sighting{identity: id})
		return id, nil
	}
	d.mu.Lock()
	last := d.seen[address]
	d.mu.Unlock()
	if last.summary == nil && !h.misrouted() && time.Since(last.queried) < queriedLifetime {
		return last.identity, nil
	}
	return d.query(address)
}

func (d *dialer) query(address string) (identity, error) {
	id, err := queryIdentity(address, d.opts)
	if err == nil {
		d.record(address, sighting{id, time.Now()})
	}
	return id, err
}

func (d *dialer) record(address string, s sighting) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.seen[address] = s
}

// compare returns nil if a node belongs to the cluster of a bootstrap server. It queries those servers again before it
// rejects the node, because a console keeps running when its cluster is deleted and created again.
func (d *dialer) compare(address string, there identity) error {
	difference, known := d.difference(there)
	if known && difference == "" {
		return nil
	}
	var err error
	for _, server := range d.bootstrap {
		if _, err = d.query(server); err == nil {
			break
		}
	}
	difference, known = d.difference(there)
	switch {
	case !known:
		return fmt.Errorf("cannot tell whether %s belongs to the cluster at %s: %w", address, d.named(), err)
	case difference != "":
		return &OtherClusterError{address, d.named(), difference}
	}
	return nil
}

// difference says how a node differs from the bootstrap servers, or returns "" if it matches one. known is false if none of
// them has been identified.
func (d *dialer) difference(there identity) (text string, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, server := range d.bootstrap {
		if here, ok := d.seen[server]; ok {
			text, known = here.difference(there), true
			if text == "" {
				break
			}
		}
	}
	return text, known
}

// An OtherClusterError means that an advertised address leads to another cluster.
type OtherClusterError struct{ address, bootstrap, difference string }

func (e *OtherClusterError) Error() string {
	return fmt.Sprintf("the cluster at %s has %s in advertised.listeners, but that address leads to another cluster (%s)",
		e.bootstrap, e.address, e.difference)
}

// An otherBrokerError means that an advertised address leads to another broker of the same cluster.
type otherBrokerError struct {
	address   string
	id        int32
	bootstrap string
}

func (e otherBrokerError) Error() string {
	return fmt.Sprintf("broker %d of the cluster at %s has %s in advertised.listeners, but that address leads to another broker",
		e.id, e.bootstrap, e.address)
}

// Temporary makes franz-go repeat the request, because the cause may be stale metadata or a DNS cache.
func (otherBrokerError) Temporary() bool { return true }
