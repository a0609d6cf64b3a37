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

// Clients choose their own IDs, so the memory for the sensors of each kind is limited, by default to about 30,000 sensors
// with short names. At the limit, new clients that match the same default quota share one sensor.
const (
	sensorBytes         = 512 // size of a sensor, excluding its names
	DefaultSensorMemory = 16 << 20
	sensorIdleMax       = time.Hour
)

// A Manager holds the quotas of a node. It is safe for concurrent use.
type Manager struct {
	// ofClients and generation change only under mu. generation is above 0 once ofClients has been set, so it never
	// matches an Account whose generation is 0.
	ofClients  atomic.Bool   // a user or client ID quota exists
	generation atomic.Uint64 // incremented to invalidate the sensors that Accounts have cached

	mu struct {
		sync.Mutex
		tables  [kinds]table
		changed chan struct{} // closed and replaced when a quota changes
	}
}

// A table holds the quotas of one kind.
type table struct {
	bytesMax int

	// Invariant: bytes is the sum of Entity.bytes over the keys of sensors, and sensors is empty if limits is. bytes
	// can exceed bytesMax, because a shared sensor is created even if there is no room.
	windows Windows
	limits  map[Entity]float64 // in recorded units per second
	sensors map[Entity]*sensor
	bytes   int // memory used by sensors
	swept   time.Duration
}

// NewManager returns a Manager without quotas. The mutation quota has its own windows (controller.quota.window.*).
func NewManager(windows, ofMutations Windows) *Manager {
	m := &Manager{}
	m.mu.changed = make(chan struct{})
	for k := range m.mu.tables {
		m.mu.tables[k] = table{bytesMax: DefaultSensorMemory, windows: windows, limits: map[Entity]float64{}, sensors: map[Entity]*sensor{}, swept: clock()}
	}
	m.mu.tables[Mutation].windows = ofMutations
	return m
}

// Apply applies the quota changes in d. They take effect with the next request of each connection. Recorded usage is
// kept.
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
		delete(t.limits, e)
		if limits[k.String()] > 0 {
			t.limits[e] = min(limits[k.String()]*k.unit(), math.MaxInt64)
		}
		if len(t.limits) == 0 {
			clear(t.sensors)
			t.bytes = 0
		}
		ofClients = ofClients || k < Connection && len(t.limits) > 0
	}
	m.generation.Add(1)
	m.ofClients.Store(ofClients)
	close(m.mu.changed)
	m.mu.changed = make(chan struct{})
}

// first returns the first of the entities that has a limit, and that limit. The limit is 0 if none has one.
func (t *table) first(entities []Entity) (Entity, float64) {
	for _, e := range entities {
		if limit := t.limits[e]; limit > 0 {
			return e, limit
		}
	}
	return Entity{}, 0
}

func (e *Entity) bytes() int {
	return sensorBytes + len(e.User.Text) + len(e.ClientID.Text) + len(e.IP.Text)
}

// findLocked returns the sensor of client under the first of the entities that has a limit, or nil if none has.
// fallback reports that there was no room for the client's own sensor, so it got a shared one.
func (m *Manager) findLocked(k Kind, client *Entity, entities []Entity, now time.Duration) (s *sensor, limit float64, fallback bool) {
	t := &m.mu.tables[k]
	e, limit := t.first(entities)
	if limit == 0 {
		return nil, 0, false
	}
	own := Entity{e.User.or(client.User), e.ClientID.or(client.ClientID), client.IP}
	if t.sensors[own] == nil && !m.makeRoomLocked(t, now) {
		own, fallback = e, own != e
	}
	if s = t.sensors[own]; s == nil {
		s = &sensor{windows: t.windows}
		s.mu.now, t.sensors[own], t.bytes = now, s, t.bytes+own.bytes()
	}
	s.setLimit(limit, now)
	return s, limit, fallback
}

// makeRoomLocked periodically removes idle sensors, more often when memory is short, and reports whether there is room
// for another.
func (m *Manager) makeRoomLocked(t *table, now time.Duration) bool {
	idleTime := sensorIdleMax
	if t.bytes >= t.bytesMax {
		idleTime = t.windows.Size
	}
	if now-t.swept >= idleTime {
		for e, s := range t.sensors {
			if s.isIdle(idleTime, now) {
				delete(t.sensors, e)
				t.bytes -= e.bytes()
			}
		}
		t.swept = now
		m.generation.Add(1)
	}
	return t.bytes < t.bytesMax
}

// Hosts returns the sorted names of the ip entities that are not IP addresses in netip's canonical form.
func (m *Manager) Hosts() (hosts []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for e := range m.mu.tables[Connection].limits {
		if addr, _ := netip.ParseAddr(e.IP.Text); !e.IP.isDefault && addr.Unmap().String() != e.IP.Text {
			hosts = append(hosts, e.IP.Text)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// Connect records a connection from addr. host is the entry of Hosts that resolves to addr, if any. A connection that
// exceeds the quota is not recorded, and the caller must close it after the returned throttle time.
func (m *Manager) Connect(addr netip.Addr, host string) (throttle time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.mu.tables[Connection].limits) == 0 {
		return 0
	}
	client, now := Entity{IP: named(addr.String())}, clock()
	if s, _, _ := m.findLocked(Connection, &client, []Entity{client, {IP: named(host)}, {IP: defaultName}}, now); s != nil {
		return s.try(1, now, s.windows.Size)
	}
	return 0
}

// A Reading is the state of a sensor, in the unit of the quota's configuration key.
type Reading struct {
	Entity
	Rate, Limit float64
	Tokens      float64 // only for the mutation quota
	Throttled   time.Duration
}

// Read returns, unordered, the readings of the sensors of a kind that were used in the last hour.
func (m *Manager) Read(k Kind) (list []Reading) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := clock()
	for e, s := range m.mu.tables[k].sensors {
		s.mu.Lock()
		r := &s.mu.rate
		if now-s.mu.now < sensorIdleMax {
			r.expire(s.windows, now)
			rate := float64(r.sum) / r.span(s.windows, now).Seconds()
			list = append(list, Reading{e, rate / k.unit(), s.mu.limit / k.unit(), s.tokensLocked(now), s.mu.throttled})
		}
		s.mu.Unlock()
	}
	return list
}

// SetSensorMemory changes the limit for the sensors of each kind.
func (m *Manager) SetSensorMemory(bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for k := range m.mu.tables {
		m.mu.tables[k].bytesMax = bytes
	}
}
