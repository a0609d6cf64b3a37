package console

import (
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/web"
)

// An address may fail to sign in attemptBurst times in a row, and then once in each attemptInterval. A proxy may do so
// for each address that it forwards, up to proxyFactor times as often in total.
const (
	attemptBurst    = 10
	attemptInterval = 6 * time.Second
	proxyFactor     = 10
	maxAttempters   = 16384
)

// attempts limits the rate of failed sign-ins. The zero value is ready for use.
type attempts struct {
	mu struct {
		sync.Mutex
		repaid map[attempter]time.Time // when the attempts so far no longer count
	}
}

// An attempter is a peer, or one of the addresses that it says it forwards.
type attempter struct {
	peer, forwarded netip.Addr
	total           bool // stands for all requests of the peer
}

// begin counts an attempt. The caller calls forgive if the attempt succeeds.
func (a *attempts) begin(r *request) (forgive func(), err error) {
	hops := strings.Join(r.http.Header.Values("X-Forwarded-For"), ",")
	forwarded, _ := netip.ParseAddr(strings.TrimSpace(hops[strings.LastIndex(hops, ",")+1:]))
	peer := networkOf(web.BrowserOf(r.http).Peer)
	costs := map[attempter]time.Duration{
		{peer: peer, forwarded: networkOf(forwarded)}: attemptInterval,
		{peer: peer, total: true}:                     attemptInterval / proxyFactor,
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	if a.mu.repaid == nil {
		a.mu.repaid = map[attempter]time.Time{}
	}
	if len(a.mu.repaid) >= maxAttempters {
		maps.DeleteFunc(a.mu.repaid, func(_ attempter, t time.Time) bool { return !t.After(now) })
	}
	for who, cost := range costs {
		if a.mu.repaid[who].After(now.Add(attemptBurst*attemptInterval-cost)) || len(a.mu.repaid) >= maxAttempters {
			r.w.Header().Set("Retry-After", "6")
			return nil, errorf(http.StatusTooManyRequests, "too many attempts: wait %v, and try again", attemptInterval)
		}
	}
	for who, cost := range costs {
		a.mu.repaid[who] = now.Add(max(a.mu.repaid[who].Sub(now), 0) + cost)
	}
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		for who, cost := range costs {
			a.mu.repaid[who] = a.mu.repaid[who].Add(-cost)
		}
	}, nil
}

// networkOf returns an IPv4 address unchanged, and the /64 network of an IPv6 address, which one machine may have to itself.
func networkOf(addr netip.Addr) netip.Addr {
	if addr = addr.Unmap(); addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().Addr()
	}
	return addr
}
