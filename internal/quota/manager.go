package quota

import (
	"math"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Clients choose their ids, so the sensors of a kind are bounded: some 30,000 with short names. Who comes when they are all in use
// shares one with the others who came too late for the same default.
const (
	sensorBytes     = 512 // without names
	sensorsBytesMax = 16 << 20
	sensorIdleMax   = time.Hour
)

// A Manager has the quotas of a node. It is safe for concurrent use.
type Manager struct {
	ofClients  atomic.Bool   // there is a quota of a user or a client id
	generation atomic.Uint64 // grows when what an Account remembers may be wrong

	mu struct {
		sync.Mutex
		tables  [kinds]table
		changed chan struct{} // closed and replaced when a quota changes
	}
}

// A table has the quotas of one kind.
type table struct {
	windows Windows
	bounds  map[Entity]float64 // a second, in what is recorded
	sensors map[Entity]*sensor
	bytes   int // of sensors
	swept   time.Duration
}

// NewManager returns one without quotas. Mutations have windows of their own: controller.quota.window.*.
func NewManager(windows, ofMutations Windows) *Manager {
	m := &Manager{}
	m.mu.changed = make(chan struct{})
	for k := range m.mu.tables {
		m.mu.tables[k] = table{windows: windows, bounds: map[Entity]float64{}, sensors: map[Entity]*sensor{}, swept: clock()}
	}
	m.mu.tables[Mutation].windows = ofMutations
	return m
}

// Apply puts the quotas in force that have changed, for the next request of every connection. What was used stays recorded.
func (m *Manager) Apply(d *metadata.Delta) {
	for _, key := range d.ClientQuotas {
		if q := d.After.ClientQuota(key); q != nil {
			m.set(EntityOf(q.Entity), q.Limits)
		} else if q := d.Before.ClientQuota(key); q != nil {
			m.set(EntityOf(q.Entity), nil)
		}
	}
}

func (m *Manager) set(e Entity, limits map[string]float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	ofClients := false
	for k := range kinds {
		t := &m.mu.tables[k]
		if delete(t.bounds, e); limits[k.String()] > 0 {
			t.bounds[e] = min(limits[k.String()]*k.unit(), math.MaxInt64)
		}
		if len(t.bounds) == 0 {
			clear(t.sensors)
			t.bytes = 0
		}
		ofClients = ofClients || k < Connection && len(t.bounds) > 0
	}
	m.generation.Add(1)
	m.ofClients.Store(ofClients)
	close(m.mu.changed)
	m.mu.changed = make(chan struct{})
}

// first returns the first of the entities that has a bound, and that bound, or 0 if none has.
func (t *table) first(entities []Entity) (Entity, float64) {
	for _, e := range entities {
		if bound := t.bounds[e]; bound > 0 {
			return e, bound
		}
	}
	return Entity{}, 0
}

func (e *Entity) bytes() int {
	return sensorBytes + len(e.User.Text) + len(e.ClientID.Text) + len(e.IP.Text)
}

// findLocked returns the sensor that somebody has by the first entity with a bound, or nil. It is a makeshift if there was no room for
// the right one.
func (m *Manager) findLocked(k Kind, who *Entity, entities []Entity, now time.Duration) (s *sensor, bound float64, makeshift bool) {
	t := &m.mu.tables[k]
	e, bound := t.first(entities)
	if bound == 0 {
		return nil, 0, false
	}
	own := Entity{e.User.or(who.User), e.ClientID.or(who.ClientID), who.IP}
	if t.sensors[own] == nil && !m.makeRoomLocked(t, now) {
		own, makeshift = e, own != e
	}
	if s = t.sensors[own]; s == nil {
		s = &sensor{windows: t.windows}
		s.mu.now, t.sensors[own], t.bytes = now, s, t.bytes+own.bytes()
	}
	s.setBound(bound, now)
	return s, bound, makeshift
}

// makeRoomLocked drops idle sensors now and then, sooner if room is short, and reports whether there is room.
func (m *Manager) makeRoomLocked(t *table, now time.Duration) bool {
	while := sensorIdleMax
	if t.bytes >= sensorsBytesMax {
		while = t.windows.Size
	}
	if now-t.swept >= while {
		for e, s := range t.sensors {
			if s.isIdle(while, now) {
				delete(t.sensors, e)
				t.bytes -= e.bytes()
			}
		}
		t.swept = now
		m.generation.Add(1)
	}
	return t.bytes < sensorsBytesMax
}

// Hosts returns, sorted, the names of ip entities that are not an address as package netip writes it.
func (m *Manager) Hosts() (hosts []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for e := range m.mu.tables[Connection].bounds {
		if addr, _ := netip.ParseAddr(e.IP.Text); !e.IP.isDefault && addr.Unmap().String() != e.IP.Text {
			hosts = append(hosts, e.IP.Text)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// Connect records a connection from an address, which may be that of one of the Hosts. One that is too many is not recorded, and is to
// be closed after the pause.
func (m *Manager) Connect(addr netip.Addr, host string) (pause time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.mu.tables[Connection].bounds) == 0 {
		return 0
	}
	who, now := Entity{IP: named(addr.String())}, clock()
	if s, _, _ := m.findLocked(Connection, &who, []Entity{who, {IP: named(host)}, {IP: defaultName}}, now); s != nil {
		return s.try(1, now, s.windows.Size)
	}
	return 0
}

// A Reading is what a sensor says, in the unit of its kind's key.
type Reading struct {
	Entity
	Rate, Bound float64
	Tokens      float64 // of mutations
	Paused      time.Duration
}

// Read reads the sensors of a kind that were used in the last hour, in no order.
func (m *Manager) Read(k Kind) (list []Reading) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := clock()
	for e, s := range m.mu.tables[k].sensors {
		s.mu.Lock()
		if r := &s.mu.rate; now-s.mu.now < sensorIdleMax {
			r.expire(s.windows, now)
			rate := float64(r.sum) / r.span(s.windows, now).Seconds()
			list = append(list, Reading{e, rate / k.unit(), s.mu.bound / k.unit(), s.tokensLocked(now), s.mu.paused})
		}
		s.mu.Unlock()
	}
	return list
}
