package hostenv

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/lastknown"
)

const (
	// lookupPatience is how long a lookup is awaited if the name's last addresses are known. It leaves time to connect
	// within redialInterval.
	lookupPatience = redialInterval / 2
	// lookupTimeMax limits a lookup. One that is no longer awaited continues, so that a slow server still updates a name.
	lookupTimeMax = 30 * time.Second
)

// Names is a Network that uses the last addresses of a name while DNS fails, like a resolver that serves stale data
// (RFC 8767). The answer that a name does not exist is no failure.
//
// It is only for the names of a cluster's own nodes and clients. Those of a cloud service change too often.
type Names struct {
	network Network
	known   *lastknown.File
	logger  *slog.Logger

	lifetime context.Context
	end      context.CancelFunc
	failing  atomic.Bool // the failure has been logged

	mu      sync.Mutex // orders the start of a lookup and Close
	lookups sync.WaitGroup
}

// NewNames returns the Names of a network. The caller must close it.
func NewNames(network Network, known *lastknown.File, logger *slog.Logger) *Names {
	n := &Names{network: network, known: known, logger: logger}
	n.lifetime, n.end = context.WithCancel(context.Background())
	return n
}

// Close ends the lookups that are still running.
func (n *Names) Close(context.Context) error {
	n.mu.Lock()
	n.end()
	n.mu.Unlock()
	n.lookups.Wait()
	return nil
}

// IsDNSFailure reports whether a lookup has ended without an answer.
func IsDNSFailure(err error) bool {
	failure, ok := errors.AsType[*net.DNSError](err)
	return ok && !failure.IsNotFound
}

// Listen implements Network.
func (n *Names) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	return open(ctx, n, address, func(address string) (net.Listener, error) {
		return n.network.Listen(ctx, network, address)
	})
}

// Dial implements Network.
func (n *Names) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return open(ctx, n, address, func(address string) (net.Conn, error) {
		return n.network.Dial(ctx, network, address)
	})
}

// open passes an address to the network unchanged, unless DNS fails and the host's last addresses are known.
func open[T any](ctx context.Context, n *Names, address string, at func(address string) (T, error)) (T, error) {
	host, port, _ := net.SplitHostPort(address) // the network reports an invalid address
	_, notAnIP := netip.ParseAddr(host)
	needsDNS := host != "" && notAnIP != nil && !isLocalhost(host)
	if !needsDNS {
		return at(address)
	}
	last, failure := n.lookup(ctx, host)
	if failure == nil || last == nil {
		return at(address)
	}
	for _, addr := range last {
		if socket, err := at(net.JoinHostPort(addr.String(), port)); err == nil {
			return socket, nil
		}
	}
	// The host may have moved, so a refusal at its old address must not count as evidence that it is down.
	var none T
	return none, failure
}

// LookupNetIP implements Network for the network "ip".
func (n *Names) LookupNetIP(ctx context.Context, _, host string) ([]netip.Addr, error) {
	addrs, err := n.lookup(ctx, host)
	if addrs != nil {
		return addrs, nil
	}
	return nil, err
}

// lookup returns the addresses of a host. If it also returns an error, they are the last known ones.
func (n *Names) lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	last := n.lastAddresses(host)
	var impatient <-chan time.Time
	if last != nil {
		impatient = time.After(lookupPatience)
	}
	var a answer
	select {
	case a = <-n.startLookup(host):
	case <-impatient:
		a.err = &net.DNSError{Err: "no response within " + lookupPatience.String(), Name: host, IsTimeout: true}
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if last == nil || !IsDNSFailure(a.err) {
		n.failing.Store(false)
		return a.addrs, a.err
	}
	if !n.failing.Swap(true) {
		n.logger.Warn("DNS is failing; using the last known addresses", "err", a.err)
	}
	return last, a.err
}

type answer struct {
	addrs []netip.Addr
	err   error
}

func (n *Names) startLookup(host string) <-chan answer {
	result := make(chan answer, 1)
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.lifetime.Err(); err != nil {
		result <- answer{err: err}
		return result
	}
	n.lookups.Go(func() {
		ctx, cancel := context.WithTimeout(n.lifetime, lookupTimeMax)
		defer cancel()
		addrs, err := n.network.LookupNetIP(ctx, "ip", host)
		if err == nil {
			n.rememberAddresses(host, addrs)
		}
		result <- answer{addrs, err}
	})
	return result
}

func addressesOf(host string) string { return "addresses of " + host }

// rememberAddresses sorts the addresses. IPv4 then comes first, as in net.Listen, and a server that rotates its answers
// causes no writes.
func (n *Names) rememberAddresses(host string, addrs []netip.Addr) {
	var sorted []netip.Addr
	for _, addr := range addrs {
		sorted = append(sorted, addr.Unmap())
	}
	slices.SortFunc(sorted, netip.Addr.Compare)
	var texts []string
	for _, addr := range sorted {
		texts = append(texts, addr.String())
	}
	n.known.Remember(addressesOf(host), strings.Join(texts, " "))
}

func (n *Names) lastAddresses(host string) (addrs []netip.Addr) {
	for text := range strings.FieldsSeq(n.known.Answer(addressesOf(host))) {
		if addr, err := netip.ParseAddr(text); err == nil {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// Name implements Network. It returns the canonical name if the network can look that up, because other machines may be
// unable to resolve the short one.
func (n *Names) Name() (string, error) {
	host, err := n.network.Name()
	resolver, resolves := n.network.(nameResolver)
	if err != nil || !resolves {
		return host, err
	}
	question := "canonical name of " + host
	name, answered := canonicalName(n.lifetime, resolver, host)
	if answered {
		n.known.Remember(question, name)
	} else if last := n.known.Answer(question); last != "" {
		n.logger.Warn("DNS is failing; advertising this machine's last known name", "name", last)
		name = last
	}
	return name, nil
}
