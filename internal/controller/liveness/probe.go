package liveness

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/neterr"
)

const (
	// dialTimeout limits a probe's attempt to connect. Windows takes two seconds to report a refusal.
	dialTimeout = 3 * time.Second

	// verifyHold is how long a connection must stay open to show that a process listens behind it, and not only a
	// proxy.
	verifyHold = 100 * time.Millisecond

	// closedSoon is the time within which a proxy closes a connection that it cannot pass on.
	closedSoon = time.Second
)

// A probeResult is what happened to a connection to a broker's listener.
type probeResult int8

const (
	probeFailed  probeResult = iota // no connection, for a reason that says nothing about the process
	probeRefused                    // nothing listens at the address
	probeClosed                     // the other side has accepted the connection and closed it
	probeOpen                       // the connection was still open when the probe ended
)

// A prober opens connections to brokers and sends nothing on them, so it needs no credentials.
type prober struct {
	dial     func(ctx context.Context, address string) (net.Conn, error)
	listener string // the name of the preferred listener
}

// addresses returns where a broker is probed: at the preferred listener, or at all listeners if it has none of that
// name.
func (p *prober) addresses(b *metadata.Broker) (all []string) {
	for _, e := range b.Endpoints {
		address := net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		if e.Name == p.listener {
			return []string{address}
		}
		all = append(all, address)
	}
	return all
}

// probe connects to an address, and keeps the connection open until ctx ends, or for the time hold if that is not 0.
func (p *prober) probe(ctx context.Context, address string, hold time.Duration) probeResult {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	nc, err := p.dial(dialing, address)
	cancel()
	switch {
	case neterr.Refused(err):
		return probeRefused
	case neterr.Reset(err):
		return probeClosed
	case err != nil:
		return probeFailed
	}
	defer nc.Close()
	if hold > 0 {
		ctx, cancel = context.WithTimeout(ctx, hold)
		defer cancel()
	}
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	switch n, _ := nc.Read(make([]byte, 1)); {
	case n > 0: // not a broker, which never sends first
		return probeFailed
	case ctx.Err() != nil:
		return probeOpen
	}
	return probeClosed
}

// verify waits until a broker's address accepts a connection from this node. Only then does a refusal mean something:
// the address may also be behind a firewall, or mean another machine here. It returns false if ctx ends first.
func (p *prober) verify(ctx context.Context, address string) bool {
	err := backoff.Retry(ctx, backoff.Exponential(100*time.Millisecond, 5*time.Minute), func() bool {
		return p.probe(ctx, address, verifyHold) == probeOpen
	})
	return err == nil && ctx.Err() == nil
}

// awaitEnd keeps a connection to an address open until no process listens there, and returns when the first evidence of
// that arrived. ok is false if ctx ends first. A proxy accepts connections for a process that has ended, and so does
// the kernel for a moment, so two connections in a row that are closed count as a refusal.
func (p *prober) awaitEnd(ctx context.Context, address string) (since time.Time, ok bool) {
	since = time.Now()
	closed := false
	for {
		began := time.Now()
		result := p.probe(ctx, address, 0)
		soon := time.Since(began) < closedSoon
		// A broker also closes an idle connection, but only after a while.
		closedAgain := result == probeClosed && closed && soon
		switch {
		case ctx.Err() != nil:
			return since, false
		case result == probeRefused, closedAgain:
			return since, true
		case result == probeClosed:
			closed = true
			if !soon {
				since = time.Now()
			}
		case backoff.Sleep(ctx, HeartbeatInterval) != nil:
			return since, false
		default:
			// The probe has failed for a reason that says nothing about the process, so the evidence starts over.
			since = time.Now()
			closed = false
		}
	}
}

// awaitEndOfAll is awaitEnd for all addresses of a process, because a proxy in front of one can fail alone. It starts
// over after a long wait for a later address, because an earlier one may have recovered meanwhile.
func (p *prober) awaitEndOfAll(ctx context.Context, addresses []string) (since time.Time, ok bool) {
	for i, ended := 0, 0; ended < len(addresses); i++ {
		began := time.Now()
		at, ok := p.awaitEnd(ctx, addresses[i%len(addresses)])
		if !ok {
			return at, false
		}
		if ended == 0 || at.Sub(began) >= closedSoon {
			since = at
			ended = 0
		}
		ended++
	}
	return since, true
}
