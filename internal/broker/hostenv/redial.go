package hostenv

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// redialInterval is how long a connection attempt gets before the host name is resolved again.
const redialInterval = time.Second

// DialNode opens a TCP connection to another node. While the attempt gets no response, it makes a second attempt every
// redialInterval, which resolves the name again: a node that has moved leaves an address that drops all packets. The
// first attempt continues meanwhile, so that slow networks and slow DNS servers work, and only its error is returned.
func DialNode(ctx context.Context, network Network, address string) (net.Conn, error) {
	if _, err := netip.ParseAddrPort(address); err == nil {
		return network.Dial(ctx, "tcp", address)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	redialed := make(chan net.Conn, 1)
	timer := time.AfterFunc(redialInterval, func() {
		redialed <- redial(ctx, network, address)
		cancel()
	})
	first, err := network.Dial(ctx, "tcp", address)
	if timer.Stop() {
		return first, err
	}
	cancel()
	second := <-redialed
	if second == nil {
		return first, err
	}
	if err == nil {
		first.Close()
	}
	return second, nil
}

// redial makes one attempt per redialInterval until one succeeds. It returns nil if ctx ends first.
func redial(ctx context.Context, network Network, address string) net.Conn {
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, redialInterval)
		nc, err := network.Dial(attempt, "tcp", address)
		if err != nil {
			<-attempt.Done()
		}
		cancel()
		if err == nil {
			return nc
		}
	}
	return nil
}
