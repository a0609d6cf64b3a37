package member

import (
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/neterr"
)

const (
	// downAfter is how long a controller must refuse connections to count as down. An ordinary startup is shorter.
	downAfter = 20 * time.Second
	// refusalLifetime is how long a refusal counts without another attempt.
	refusalLifetime = 10 * time.Second
)

// refusals remembers the controllers that refuse connections. A refusal comes from the other machine, so it shows that no
// controller runs there. Any other failure can be the fault of this node's own configuration or network.
type refusals struct {
	mu        sync.Mutex
	byAddress map[string]refusal
}

type refusal struct{ first, last time.Time }

// observe records the result of an attempt to connect.
func (r *refusals) observe(address string, err error, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !neterr.Refused(err) {
		delete(r.byAddress, address)
		return
	}
	known := r.byAddress[address]
	if now.Sub(known.last) > refusalLifetime {
		known.first = now
	}
	if r.byAddress == nil {
		r.byAddress = map[string]refusal{}
	}
	r.byAddress[address] = refusal{first: known.first, last: now}
}

// down counts the addresses at which no controller runs.
func (r *refusals) down(addresses []string, now time.Time) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, address := range addresses {
		known, refuses := r.byAddress[address]
		if refuses && now.Sub(known.last) <= refusalLifetime && known.last.Sub(known.first) >= downAfter {
			n++
		}
	}
	return n
}

// WaitsForDownVoters reports whether this node cannot have an active controller because other controllers are down. It does not
// wait for them.
func (m *Member) WaitsForDownVoters() bool {
	if m.discovering.Load() { // a new cluster needs every controller
		return m.refusals.down(m.bootstrap, time.Now()) > 0
	}
	voters := m.voterAddresses()
	running := len(voters) - m.refusals.down(voters, time.Now())
	return len(voters) > 0 && running <= len(voters)/2
}

// voterAddresses returns the voters of the metadata log, or else the configured controllers.
func (m *Member) voterAddresses() (addresses []string) {
	m.votersMu.Lock()
	voters := m.voters
	m.votersMu.Unlock()
	if q := m.opts.Read(); q != nil && len(q.Voters()) > 0 {
		voters = q.Voters()
	}
	if len(voters) == 0 {
		return m.bootstrap
	}
	for _, v := range voters {
		addresses = append(addresses, v.Address)
	}
	return addresses
}
