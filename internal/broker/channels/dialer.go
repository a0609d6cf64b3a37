package channels

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	mechanism "github.com/twmb/franz-go/pkg/sasl"

	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/security/sasl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Dialer connects to one listener of other nodes, and authenticates with this node's credentials for that listener.
type Dialer struct {
	network   hostenv.Network
	channel   *Channel // nil for PLAINTEXT
	mechanism string
	env       sasl.Env

	credentials atomic.Pointer[credentials] // nil without SASL
	warned      atomic.Int64                // time of the last warning, in Unix seconds
	failures    loginFailures
}

// credentials holds a SASL client mechanism, or the error that prevented creating it.
type credentials struct {
	mechanism.Mechanism
	err error

	user     string // "" unless the mechanism has a user and a password
	password security.Secret
}

// makeDialers sets up the dialers to brokers and to controllers.
func (cs *Set) makeDialers(ctx context.Context, c *config.Broker) (err error) {
	cs.ToBrokers.network, cs.ToControllers.network = cs.NodeNetwork, cs.NodeNetwork
	if !c.Mode().Clustered() {
		return nil
	}
	if name := c.ControllerListener(); name != "" {
		if err := cs.secureDialer(ctx, c, &cs.ToControllers, name, c.String("sasl.mechanism.controller.protocol")); err != nil {
			return fmt.Errorf("cannot set up authentication to controllers (listener %s, sasl.mechanism.controller.protocol): %w", name, err)
		}
		cs.warnOfOwnPrincipal(c, &cs.ToControllers, name)
	}
	if name := c.InterBrokerListener(); cs.Find(name) != nil && c.IsBroker() {
		if err := cs.secureDialer(ctx, c, &cs.ToBrokers, name, c.String("sasl.mechanism.inter.broker.protocol")); err != nil && c.HasOthers() {
			return fmt.Errorf("cannot set up authentication to other brokers (listener %s, sasl.mechanism.inter.broker.protocol): %w", name, err)
		}
	}
	if c.IsBroker() {
		cs.warnOfOwnPrincipal(c, &cs.ToBrokers, c.InterBrokerListener())
	}
	return nil
}

func (cs *Set) secureDialer(ctx context.Context, c *config.Broker, d *Dialer, listener, mechanism string) error {
	protocol, err := c.ProtocolOf(listener)
	if err == nil && cs.Find(listener) == nil {
		err = cs.addChannel(ctx, c, config.Listener{Name: listener, Protocol: protocol}, false)
	}
	d.channel = cs.Find(listener)
	if err != nil || !protocol.SASL() {
		return err
	}
	d.mechanism, d.env, d.channel.dialer = mechanism, cs.saslEnv(d.channel), d
	d.configure(c.Channel(listener))
	return d.credentials.Load().err
}

// configure loads the credentials from a configuration. If it has no usable ones, the previous credentials are kept.
func (d *Dialer) configure(c config.Channel) {
	m, err := sasl.NewClient(c, d.mechanism, d.env)
	if old := d.credentials.Load(); err == nil || old == nil {
		user, password := sasl.ClientLogin(c, d.mechanism, d.env)
		d.credentials.Store(&credentials{m, err, user, password})
	} else if old.err == nil {
		d.channel.logger.Warn("the new SASL configuration has no usable credentials: this node keeps the previous ones for connections to other nodes", "err", err)
	}
}

// principal returns the principal that other nodes see for this node, or "" if it cannot be determined locally.
func (d *Dialer) principal(c config.Channel) security.Principal {
	switch {
	case d.channel == nil:
		return security.Anonymous
	case d.channel.Security.Protocol.SASL():
		return sasl.ClientPrincipal(c, d.mechanism, d.env)
	}
	return d.channel.TLS.Load().OwnPrincipal()
}

// Dial connects to address and authenticates. The peer's certificate must be valid for name. Both are host:port.
func (d *Dialer) Dial(ctx context.Context, address, name string) (net.Conn, error) {
	socket, err := hostenv.DialNode(ctx, d.network, address)
	if err != nil || d.channel == nil {
		d.failures.observe(address, nil)
		return socket, err
	}
	nc, err := d.authenticate(ctx, socket, name)
	if err == nil {
		d.failures.observe(address, nil)
		return nc, nil
	}
	socket.Close()
	// A connection that breaks or hangs says nothing about the credentials.
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	if untrusted || errors.Is(err, peer.ErrLogin) {
		d.failures.observe(address, err)
	}
	if now, last := time.Now().Unix(), d.warned.Load(); ctx.Err() == nil && now-last >= 10 && d.warned.CompareAndSwap(last, now) {
		d.channel.logger.Warn("TLS handshake or SASL authentication with another node failed", "address", address, "err", err)
	}
	return nil, err
}

func (d *Dialer) authenticate(ctx context.Context, nc net.Conn, name string) (net.Conn, error) {
	if with := d.channel.TLS.Load(); with != nil {
		host, _, _ := net.SplitHostPort(name)
		stream := tls.Client(nc, with.Client(host))
		if err := stream.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		nc = AbruptTLS{stream}
	}
	switch c := d.credentials.Load(); {
	case c == nil:
		return nc, nil
	case c.err != nil:
		return nil, c.err
	default:
		return peer.Authenticate(ctx, nc, name, c.Mechanism)
	}
}

// AbruptTLS is a TLS connection that closes without sending close_notify, which could block on a hanging node.
type AbruptTLS struct{ *tls.Conn }

func (c AbruptTLS) Close() error { return c.NetConn().Close() }
