package streams

import (
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

// A client is a stream thread. It runs the tasks of its last response from the moment of that response, and stops the
// others just before the heartbeat that reports this.
type client struct {
	process  string
	instance *string
	epoch    int32
	assigned Tasks
	running  Tasks
}

type model struct {
	*fixture
	clients map[string]*client
}

func (m *model) receive(c *client, r Result) {
	c.epoch = r.Member.Epoch
	if r.SendTasks {
		c.assigned = r.Member.Assigned
	}
	c.running = slices.Concat(Tasks{}, c.running, c.assigned).Sorted()
}

// heartbeat sends a heartbeat of a client. A client that is fenced stops.
func (m *model) heartbeat(id string, revokes, reports, lost bool) {
	c := m.clients[id]
	if revokes {
		c.running = slices.Clone(c.assigned)
	}
	h := Heartbeat{MemberID: id, Epoch: c.epoch}
	if reports {
		h.Owned = append(Tasks{}, c.running...)
	}
	if !m.Member(id).Accepts(h.Epoch, h.Owned) {
		m.leave(id)
		return
	}
	r := m.send(h)
	if !lost {
		m.receive(c, r)
	}
}

func (m *model) leave(id string) {
	delete(m.clients, id)
	m.fence(id)
}

// join starts a client in a random process.
func (m *model) join(t *rapid.T, id string, instance *string) {
	c := &client{process: rapid.SampledFrom([]string{"p", "q", "r"}).Draw(t, "process"), instance: instance}
	h := joining(id, c.process, wordCount())
	h.InstanceID = instance
	if rapid.Bool().Draw(t, "has rack and endpoint") {
		h.Rack, h.Endpoint = &c.process, &Endpoint{c.process, 80}
	}
	m.clients[id] = c
	m.receive(c, m.send(h))
}

// restart replaces a client. If it is static, its successor takes over its tasks.
func (m *model) restart(t *rapid.T, id, next string) {
	instance := m.clients[id].instance
	if instance == nil {
		m.leave(id)
	} else {
		delete(m.clients, id)
		m.leaveStatic(id)
	}
	m.join(t, next, instance)
}

func (m *model) checkExclusive() {
	active, local := map[Task]string{}, map[localTask]string{}
	for id, c := range m.clients {
		for _, t := range c.running {
			key := localTask{c.process, t.Task}
			if other := local[key]; other != "" && other != id || t.Role == Active && active[t.Task] != "" {
				m.t.Fatalf("%s and %s%s both run %v", id, other, active[t.Task], t.Task)
			}
			local[key] = id
			if t.Role == Active {
				active[t.Task] = id
			}
		}
	}
}

// With any order of joins, departures, restarts, slow revocations, lost responses, changes of topics and coordinator
// restarts, no heartbeat is invalid, no task is active twice or open twice in one process, and all clients end up running
// their targets. The fixture undoes and replays each change. TestStreamsModel in package group adds timers and failures.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &model{newFixture(t, sizes{"in": 2, "words": 2, "log": 2}), map[string]*client{}}
		for step := range 25 {
			switch action := rapid.IntRange(0, 11).Draw(t, "action"); {
			case len(m.clients) == 0 || action == 9 && len(m.clients) < 4:
				id := strconv.Itoa(step)
				m.join(t, id, rapid.SampledFrom([]*string{nil, &id}).Draw(t, "instance"))
			case action == 11:
				n := rapid.Int32Range(1, 3).Draw(t, "partitions")
				m.setTopics(sizes{"in": n, "words": n, "log": rapid.SampledFrom([]int32{n, n, 2}).Draw(t, "changelog partitions")})
			case action == 10:
				m.restart(t, rapid.SampledFrom(sortedKeys(m.clients)).Draw(t, "restarts"), strconv.Itoa(step))
			case action == 8:
				m.leave(rapid.SampledFrom(sortedKeys(m.clients)).Draw(t, "leaves"))
			case action == 7:
				m.in.Standbys = rapid.IntRange(0, 2).Draw(t, "standbys")
				m.Group = m.replayed(m.log)
			default:
				m.heartbeat(rapid.SampledFrom(sortedKeys(m.clients)).Draw(t, "member"), action != 6, action != 5, action == 4)
			}
			m.checkExclusive()
		}
		for range 6 {
			for _, id := range sortedKeys(m.clients) {
				m.heartbeat(id, true, true, false)
				m.checkExclusive()
			}
		}
		for id, c := range m.clients {
			m.want("tasks of "+id, show(c.running), show(m.Member(id).Target))
		}
		m.want("reconciled", m.Reconciled(), true)
	})
}
