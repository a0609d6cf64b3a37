package web

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A user may fail to sign in from an address AttemptBurst times in a row, and then once in each AttemptInterval. All users of a
// peer together, including those that it forwards as a proxy, may fail PeerFactor times as often.
const (
	AttemptBurst    = 10
	AttemptInterval = 6 * time.Second
	PeerFactor      = 10
	talliesMax      = 16384
)

// A LimitError rejects an attempt, whether or not its credentials are correct.
type LimitError struct{}

func (LimitError) Error() string {
	return fmt.Sprintf("too many attempts: wait %v, and try again", AttemptInterval)
}

// RetryAfter returns the value of the header Retry-After.
func (LimitError) RetryAfter() string { return strconv.Itoa(int(AttemptInterval.Seconds())) }

// Attempts limits the rate of failed sign-ins over HTTP. The zero value is ready for use, and safe for concurrent use.
//
// Clients often share an address, so two rules keep one from locking out the others. Neither allows more guesses at a password.
//
//   - Credentials that have already failed are no new guess, so they count only against themselves.
//   - A user who has signed in from a peer no longer shares that peer's total.
type Attempts struct {
	mu struct {
		sync.Mutex
		repaid map[tally]time.Time // when the failures so far no longer count
	}
}

// A tally names a set of attempts that has a limit.
type tally struct {
	peer, forwarded netip.Addr
	who             [sha256.Size]byte // the hash of a user or of credentials, or zero for everyone
	total           bool              // includes all addresses that the peer forwards
}

func (c tally) cost() time.Duration {
	if c.total {
		return AttemptInterval / PeerFactor
	}
	return AttemptInterval
}

// addressOf returns the tally for everyone at the address of a request's sender.
func addressOf(r *http.Request) tally {
	hops := strings.Join(r.Header.Values("X-Forwarded-For"), ",")
	forwarded, _ := netip.ParseAddr(strings.TrimSpace(hops[strings.LastIndex(hops, ",")+1:]))
	return tally{peer: networkOf(ipOf(r.RemoteAddr)), forwarded: networkOf(forwarded)}
}

// Begin counts the submission of a form. All forms from an address count as one user. The caller calls forgive after a success.
func (a *Attempts) Begin(r *http.Request) (forgive func(), _ error) {
	address := addressOf(r)
	tallies := []tally{address, {peer: address.peer, total: true}}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.exhaustedLocked(tallies) {
		return nil, LimitError{}
	}
	a.countLocked(1, tallies...)
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.countLocked(-1, tallies...)
	}, nil
}

// Verify returns the result of valid, which checks the Authorization header of a user's request, or a LimitError. Requests in progress
// do not count, because a program sends many at once. Instead, the result is withheld if the limit has been reached meanwhile.
func (a *Attempts) Verify(r *http.Request, user string, valid func() bool) (bool, error) {
	own := addressOf(r)
	own.who = sha256.Sum256([]byte("user " + user))
	ownTotal := tally{peer: own.peer, who: own.who, total: true}
	credentials := tally{peer: own.peer, who: sha256.Sum256(append(own.who[:], r.Header.Get("Authorization")...))}
	talliesLocked := func() []tally {
		switch {
		case !a.mu.repaid[credentials].IsZero():
			return []tally{credentials}
		case !a.mu.repaid[ownTotal].IsZero():
			return []tally{credentials, own, ownTotal}
		}
		return []tally{credentials, own, {peer: own.peer, total: true}}
	}
	a.mu.Lock()
	limited := a.exhaustedLocked(talliesLocked())
	a.mu.Unlock()
	ok := !limited && valid()

	a.mu.Lock()
	defer a.mu.Unlock()
	switch tallies := talliesLocked(); {
	case limited || a.exhaustedLocked(tallies):
		return false, LimitError{}
	case ok:
		delete(a.mu.repaid, credentials)
		a.countLocked(0, ownTotal)
	default:
		a.countLocked(1, tallies...)
	}
	return ok, nil
}

func (a *Attempts) exhaustedLocked(tallies []tally) bool {
	return slices.ContainsFunc(tallies, func(c tally) bool { return time.Until(a.mu.repaid[c]) > AttemptBurst*AttemptInterval-c.cost() })
}

// countLocked adds failures to tallies, and creates those that are missing.
func (a *Attempts) countLocked(failures int, tallies ...tally) {
	now := time.Now()
	if a.mu.repaid == nil {
		a.mu.repaid = map[tally]time.Time{}
	}
	if len(a.mu.repaid) >= talliesMax { // a full table must not lock everyone out, so the lowest counts are forgotten
		for horizon := now; len(a.mu.repaid) > talliesMax*3/4; horizon = horizon.Add(AttemptInterval) {
			maps.DeleteFunc(a.mu.repaid, func(_ tally, t time.Time) bool { return !t.After(horizon) })
		}
	}
	for _, c := range tallies {
		a.mu.repaid[c] = now.Add(max(a.mu.repaid[c].Sub(now), 0) + time.Duration(failures)*c.cost())
	}
}

// networkOf returns an IPv4 address unchanged, and the /64 network of an IPv6 address, which one machine may have to itself.
func networkOf(addr netip.Addr) netip.Addr {
	if addr = addr.Unmap(); addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().Addr()
	}
	return addr
}
