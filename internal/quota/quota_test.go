package quota

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func newManager() *Manager { return NewManager(Windows{11, time.Second}, Windows{11, time.Second}) }

func (m *Manager) setLimit(e Entity, k Kind, value float64) {
	m.set(e, map[string]float64{k.String(): value})
}

func (m *Manager) begin(a *Account, user, client string) *Account {
	return m.Begin(a, security.User(user), client, metrics.StartStopwatch())
}

func TestRate(t *testing.T) {
	var r Rate
	w := Windows{11, time.Second}
	f := func(tick time.Duration, value, wantMs int64) {
		t.Helper()
		r.add(w, value, tick*time.Millisecond)
		if got := r.throttleTime(w, 1000, tick*time.Millisecond).Milliseconds(); got != wantMs {
			t.Errorf("%d at %d ms: got a throttle time of %d ms, want %d", value, tick, got, wantMs)
		}
	}
	f(0, 10_000, 0)
	f(0, 500, 500)
	f(300, 0, 200)
	f(5000, 20_000, 20_500)
	f(11_299, 0, 19_201)
	f(11_300, 0, 9700) // the first sample has expired
	f(16_000, 0, 0)
	f(16_000, 1<<50, 1<<31-1)
}

// As the eight entities are removed in order of precedence, the next one applies to the connection, and other
// connections share its sensor accordingly.
func TestPrecedence(t *testing.T) {
	u, c, none := named("u"), named("c"), Name{}
	order := [][2]Name{{u, c}, {u, defaultName}, {u, none}, {defaultName, c}, {defaultName, defaultName}, {defaultName, none}, {none, c}, {none, defaultName}}
	m := newManager()
	for i, e := range order {
		m.setLimit(Entity{User: e[0], ClientID: e[1]}, Fetch, float64(i+1))
	}
	var a *Account
	for i, names := range order {
		e := Entity{User: names[0], ClientID: names[1]}
		a = m.begin(a, "u", "c")
		shares := func(user, client string) bool { return m.begin(nil, user, client).sensors[Fetch] == a.sensors[Fetch] }
		got := fmt.Sprint(a.FetchMax()/10, shares("u", "c"), shares("u", "other"), shares("other", "c"), shares("other", "other"))
		if want := fmt.Sprint(i+1, true, e.ClientID == none, e.User == none, false); got != want {
			t.Errorf("%v: got limit and sharing %s, want %s", e, got, want)
		}
		m.set(e, nil)
	}
	if m.begin(a, "u", "c") != nil || len(m.Read(Fetch)) > 0 {
		t.Error("usage is recorded without a quota")
	}
}

func TestRequestTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newManager()
		m.setLimit(Entity{ClientID: defaultName}, Request, 1) // 100 ms in 10 s
		var a *Account
		f := func(work, want time.Duration) {
			t.Helper()
			a = m.begin(a, "u", work.String())
			for _, waiting := range []bool{true, false, true} {
				a.Waiting(waiting)
				if waiting {
					time.Sleep(time.Minute)
				} else {
					time.Sleep(work - networkTime)
				}
			}
			if got := a.End(); got != want {
				t.Errorf("%v of work: got a throttle time of %v, want %v", work, got, want)
			}
		}
		f(100*time.Millisecond, 0)
		f(103*time.Millisecond, 300*time.Millisecond)
		f(time.Second, time.Second)
	})
}

// A client that keeps inventing client IDs uses limited memory, is eventually throttled, and does not affect clients
// that already have a sensor or have their own quota.
func TestSensorsAreBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newManager()
		m.setLimit(Entity{ClientID: defaultName}, Produce, 1)
		m.setLimit(Entity{ClientID: named("named")}, Produce, 1)
		known, long := m.begin(nil, "u", "known"), strings.Repeat("x", 32_000)
		for i := range 1000 {
			m.begin(nil, "u", fmt.Sprint(i, long)).Produced(1)
		}
		late := m.begin(nil, "u", "late")
		if n := len(m.Read(Produce)); n > DefaultSensorMemory/len(long) || late.Produced(1) == 0 {
			t.Errorf("%d sensors, or a client without its own sensor was not throttled", n)
		}
		if m.begin(known, "u", "known").Produced(1)+m.begin(nil, "u", "named").Produced(1) > 0 {
			t.Error("other clients were throttled")
		}
		time.Sleep(11 * time.Second)
		m.begin(late, "u", "late")
		m.begin(known, "u", "known")
		if got := m.Read(Produce); len(got) != 2 || slices.ContainsFunc(got, func(r Reading) bool { return r.ClientID.isDefault }) {
			t.Errorf("got %d sensors, want those of two clients", len(got))
		}
	})
}

func TestNothingIsLostBetweenConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, e := newManager(), Entity{User: defaultName}
		var wg sync.WaitGroup
		for client := range 4 {
			wg.Go(func() {
				var a *Account
				for i := range 1000 {
					m.setLimit(e, Produce, float64(1+i))
					a = m.begin(a, "u", fmt.Sprint(client))
					a.Produced(10)
				}
			})
		}
		wg.Wait()
		if got := m.Read(Produce); len(got) != 1 || got[0].Rate != 4000 {
			t.Errorf("got %+v, want a rate of 4000", got)
		}
	})
}

func BenchmarkAccount(b *testing.B) {
	for _, k := range []Kind{Produce, Request, Connection} { // Connection measures a request that has no quota
		b.Run(k.String(), func(b *testing.B) {
			m, received := newManager(), metrics.StartStopwatch()
			m.setLimit(Entity{User: defaultName}, k, 1e15)
			var a *Account
			b.ReportAllocs()
			for b.Loop() {
				if a = m.Begin(a, security.Anonymous, "client", received); a != nil {
					a.Produced(100)
					a.End()
				}
			}
		})
	}
}
