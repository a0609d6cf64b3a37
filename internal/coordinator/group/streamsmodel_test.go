package group

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A streamThread is a client that follows the protocol as Kafka Streams does. It starts a task when the response arrives,
// and may take any time to close one.
type streamThread struct {
	join streams.Heartbeat // its configuration

	epoch         int32
	assigned      streams.Tasks // by the last response that had tasks
	running       streams.Tasks
	reported      streams.Tasks // nil after a failure, so that the next heartbeat reports again
	endpointEpoch int32
	endpoints     string
}

// receive applies a successful response.
func (c *streamThread) receive(r *streams.Result, endpoints string) {
	c.epoch, c.endpointEpoch = r.Member.Epoch, r.EndpointEpoch
	if r.Endpoints != nil {
		c.endpoints = endpoints
	}
	if r.SendTasks {
		c.assigned = r.Member.Assigned
	}
	// A thread has a task in one role. It stays active until the thread has closed it.
	all := slices.Concat(streams.Tasks{}, c.running, c.assigned).Sorted()
	c.running = slices.DeleteFunc(slices.Clone(all), func(t streams.AssignedTask) bool {
		isActive := slices.ContainsFunc(all.In(streams.Active), func(a streams.AssignedTask) bool { return a.Task == t.Task })
		return t.Role != streams.Active && isActive
	})
}

// loseTasks makes the next heartbeat a join.
func (c *streamThread) loseTasks() {
	c.epoch, c.assigned, c.running, c.reported = streams.EpochJoin, nil, nil, nil
}

// A streamsModel runs an application that reads the topics t and u, and has the changelog l.
type streamsModel struct {
	*harness
	t        *testing.T
	rng      *rand.Rand
	settings streams.Settings
	threads  []*streamThread
	started  int
	actions  int // how many of randomStep's hundred actions are drawn
	history  []string
}

// Threads join, leave, crash and restart with other configurations, while responses are lost, appends fail, sessions
// expire, topics change and the coordinator moves. No thread gets a fatal error, no task is active twice or open twice in
// one process, and a thread can commit for its tasks. In the end all tasks run, and all threads know where.
func TestStreamsModel(t *testing.T) {
	for seed := range testsize.Of[uint64](40, 3000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newStreamsModel(t, seed)
			for range 120 {
				m.randomStep()
				m.checkExclusive()
			}
			m.checkInvariants(t)
			m.settle()
		})
	}
}

func newStreamsModel(t *testing.T, seed uint64) *streamsModel {
	m := &streamsModel{harness: newHarness(), t: t, rng: rand.New(rand.NewPCG(seed, 0))}
	m.actions = 100
	if seed%4 == 0 { // only the threads act, so that rebalances overlap instead of starting afresh
		m.actions = 71
	}
	m.settings = defaultStreamsOptions().Settings("g")
	m.settings.Standbys = m.rng.IntN(3)
	if seed%2 == 0 {
		m.settings.InitialDelay, m.settings.AssignmentInterval = 0, 0
	}
	m.configure = func(o *Options) {
		o.Streams = defaultStreamsOptions()
		o.Streams.Settings = func(string) streams.Settings { return m.settings }
	}
	m.restart()
	m.resizeAll(2 + m.rng.IntN(5))
	return m
}

func (m *streamsModel) record(format string, args ...any) {
	m.history = append(m.history, fmt.Sprintf(format, args...))
}

func (m *streamsModel) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("%s\nafter:\n%s", fmt.Sprintf(format, args...), strings.Join(m.history, "\n"))
}

// member returns the coordinator's state of a thread, or nil if it is not in the group.
func (m *streamsModel) member(c *streamThread) *streams.Member {
	if sg := m.group(); sg != nil {
		return sg.Member(c.join.MemberID)
	}
	return nil
}

func (m *streamsModel) group() *streamsGroup { return membershipOf[*streamsGroup](m.shard.groups["g"]) }

func (m *streamsModel) randomStep() {
	if len(m.threads) == 0 {
		m.start()
	}
	switch c, n := m.threads[m.rng.IntN(len(m.threads))], m.rng.IntN(m.actions); {
	case n < 50:
		m.heartbeat(c, m.rng.IntN(4) > 0, m.rng.IntN(5) == 0)
	case n < 56:
		m.heartbeatTogether()
	case n < 65:
		m.start()
	case n < 71:
		m.leave(c)
	case n < 72:
		m.stop(c)
	case n < 77:
		m.commitAs(c)
	case n < 81:
		m.record("failover")
		m.restart()
	case n < 83:
		m.settings.Standbys = m.rng.IntN(3)
		m.record("%d standbys", m.settings.Standbys)
	case n < 85:
		m.resizeAll(1 + m.rng.IntN(4))
	case n < 87:
		m.resize([]string{"t", "u", "u", "l"}[m.rng.IntN(4)], m.rng.IntN(4))
	case n < 99:
		m.pass(time.Duration(m.rng.IntN(8000)) * time.Millisecond)
	default:
		m.pass([]time.Duration{time.Minute, time.Hour}[m.rng.IntN(2)]) // an empty group without offsets expires
	}
}

func (m *streamsModel) pass(d time.Duration) {
	m.record("%v pass", d)
	m.advance(d)
}

// resize adds partitions to a topic, or deletes it and creates it again with fewer.
func (m *streamsModel) resize(name string, count int) {
	m.record("topic %s has %d partitions", name, count)
	had := 0
	if t := m.img.Topic(name); t != nil {
		had = len(t.Partitions)
	}
	if count < had {
		m.grow(name, 0)
		had = 0
	}
	if count > had {
		m.grow(name, count-had)
	}
}

func (m *streamsModel) resizeAll(tasks int) {
	m.resize("t", tasks)
	m.resize("u", 1)
	m.resize("l", tasks)
}

// start adds a thread with a random configuration. A static one waits until its predecessor has left or has expired.
func (m *streamsModel) start() {
	if len(m.threads) >= 4 {
		return
	}
	m.started++
	oneOf := func(values ...*string) *string { return values[m.rng.IntN(len(values))] }
	join := streams.Heartbeat{
		MemberID: fmt.Sprint("m", m.started), InstanceID: oneOf(nil, new("i"), new("j")), Rack: oneOf(nil, new("east"), new("west")),
		ProcessID: oneOf(new("p"), new("q"), new("r")), RebalanceTimeout: new(30 * time.Second), Owned: streams.Tasks{},
		Topology: streams.NewTopology(0, []streams.Subtopology{{ID: "0", Sources: []string{"t", "u"}, Changelogs: []streams.InternalTopic{{Name: "l"}}}}),
	}
	if host := oneOf(nil, join.ProcessID); host != nil {
		join.Endpoint = &streams.Endpoint{Host: *host, Port: 80}
	}
	if zone := oneOf(nil, new("1"), new("2")); zone != nil {
		join.Tags = []streams.KeyValue{{Key: "zone", Value: *zone}}
	}
	if m.rng.IntN(2) == 0 {
		join.Offsets = []streams.TaskOffset{{Subtopology: "0", Partition: m.rng.Int32N(4), Offset: 1}}
	}
	if join.InstanceID != nil && !m.isReleased(join.InstanceID) {
		join.InstanceID = nil
	}
	m.record("%s starts in process %s as instance %q", join.MemberID, *join.ProcessID, orBlank(join.InstanceID))
	m.threads = append(m.threads, &streamThread{join: join, endpointEpoch: -1})
}

func (m *streamsModel) isReleased(instance *string) bool {
	if slices.ContainsFunc(m.threads, func(c *streamThread) bool { return orBlank(c.join.InstanceID) == *instance }) {
		return false
	}
	sg := m.group()
	return sg == nil || sg.Static(instance) == nil || sg.Static(instance).Epoch == streams.EpochStaticLeave
}

func (m *streamsModel) stop(c *streamThread) {
	m.record("%s stops", c.join.MemberID)
	m.threads = slices.DeleteFunc(m.threads, func(other *streamThread) bool { return other == c })
}

// leave ignores the response. The thread then stops, or joins again as it does after max.poll.interval.ms.
func (m *streamsModel) leave(c *streamThread) {
	h := streams.Heartbeat{MemberID: c.join.MemberID, InstanceID: c.join.InstanceID, Epoch: streams.EpochLeave}
	if h.InstanceID != nil && m.rng.IntN(4) > 0 {
		h.Epoch = streams.EpochStaticLeave
	}
	c.loseTasks()
	m.record("%s leaves with epoch %d", h.MemberID, h.Epoch)
	m.send(h, func(StreamsResponse) {})
	if m.rng.IntN(4) > 0 {
		m.stop(c)
	}
}

func (m *streamsModel) send(h streams.Heartbeat, reply func(StreamsResponse)) {
	r := &StreamsRequest{Group: "g", Heartbeat: h, Creator: func([]streams.InternalTopic) (TopicCreator, string) { return nil, "denied" }}
	if err := r.validate(); err != nil {
		m.fail("%v", err)
	}
	m.step(func(step *coordinator.Step) { m.shard.StreamsHeartbeat(step, r, reply) })
}

// heartbeatTogether has the writes of all threads in flight at once. The first may fail, which undoes the others.
func (m *streamsModel) heartbeatTogether() {
	m.hold = true
	for _, c := range m.threads {
		m.heartbeat(c, true, false)
	}
	if m.rng.IntN(2) == 0 {
		m.failAs = coordinator.ErrNotCoordinator
	}
	m.hold = false
	m.commit()
	m.failAs = nil
}

func (m *streamsModel) heartbeat(c *streamThread, closesTasks, isLost bool) {
	if closesTasks {
		c.running = append(streams.Tasks{}, c.assigned...)
	}
	h := streams.Heartbeat{MemberID: c.join.MemberID, InstanceID: c.join.InstanceID, Epoch: c.epoch}
	if c.epoch == streams.EpochJoin {
		h = c.join
	} else if c.reported == nil || !slices.Equal(c.reported, c.running) {
		h.Owned, c.reported = slices.Clone(c.running), c.running
	}
	h.EndpointEpoch = c.endpointEpoch
	m.send(h, func(resp StreamsResponse) {
		m.record("%s sends epoch %d and %v: error %v, lost %t, member %v", h.MemberID, h.Epoch, h.Owned, resp.Err, isLost, m.member(c))
		isFenced := errors.Is(resp.Err, ErrUnknownMemberID) || errors.Is(resp.Err, ErrFencedMemberEpoch)
		isRetriable := errors.Is(resp.Err, coordinator.ErrNotCoordinator)
		switch {
		case resp.Err != nil && !isFenced && !isRetriable:
			m.fail("%s got a fatal error: %v", h.MemberID, resp.Err)
		case isLost || isRetriable:
			c.reported = nil
		case isFenced:
			c.loseTasks()
		default:
			m.checkResponse(&h, resp.Member)
			c.receive(&resp.Result, m.describeEndpoints(resp.Endpoints))
		}
	})
}

// checkResponse checks that the epoch has not gone back, and that a join has stated the whole member.
func (m *streamsModel) checkResponse(h *streams.Heartbeat, got *streams.Member) {
	if got.Epoch < max(h.Epoch, 1) {
		m.fail("%s went from epoch %d to %d", h.MemberID, h.Epoch, got.Epoch)
	}
	if h.Epoch != streams.EpochJoin {
		return
	}
	stated := fmt.Sprint(orBlank(h.InstanceID), orBlank(h.Rack), *h.ProcessID, h.Endpoint, h.Tags, h.Offsets)
	stored := fmt.Sprint(orBlank(got.InstanceID), orBlank(got.Rack), got.ProcessID, got.Endpoint, got.Tags, got.Offsets)
	if stated != stored {
		m.fail("%s joined as %s, but is %s", h.MemberID, stated, stored)
	}
}

// describeEndpoints returns what interactive queries learn from a list of members.
func (m *streamsModel) describeEndpoints(members []*streams.Member) string {
	var list []string
	for _, member := range members {
		if member.Endpoint != nil {
			active, topology := member.Assigned.In(streams.Active), m.threads[0].join.Topology
			list = append(list, fmt.Sprint(member.Endpoint, topology.Inputs(active, m.img), topology.Inputs(member.Assigned[len(active):], m.img)))
		}
	}
	slices.Sort(list)
	return strings.Join(list, "; ")
}

// commitAs checks that a member may commit for the active tasks that it runs, also if it has missed a response.
func (m *streamsModel) commitAs(c *streamThread) {
	r := &CommitRequest{Group: "g", MemberID: c.join.MemberID, Generation: c.epoch, KnowsEpochs: true}
	for _, t := range c.running.In(streams.Active) {
		r.Offsets = append(r.Offsets, CommitOffset{Topic: "t", Partition: t.Partition})
	}
	if m.member(c) == nil || r.Offsets == nil {
		return
	}
	if err := m.group().checkCommit(m.shard, nil, r); err != nil {
		m.fail("%s cannot commit for %v: %v", r.MemberID, c.running, err)
	}
}

// checkExclusive leaves out the threads that have been removed from the group, and do not know it yet.
func (m *streamsModel) checkExclusive() {
	holders := map[string]string{}
	hold := func(what, id string) {
		if other := cmp.Or(holders[what], id); other != id {
			m.fail("%s and %s both have %s", other, id, what)
		}
		holders[what] = id
	}
	for _, c := range m.threads {
		if m.member(c) == nil {
			continue
		}
		for _, t := range c.running {
			hold(fmt.Sprint("task ", t.Partition, " in process ", *c.join.ProcessID), c.join.MemberID)
			if t.Role == streams.Active {
				hold(fmt.Sprint("the active task ", t.Partition), c.join.MemberID)
			}
		}
	}
}

// settle ends the faults, and waits until the sessions of the stopped threads have expired.
func (m *streamsModel) settle() {
	m.start()
	if !m.hasValidTopics() {
		m.resizeAll(3)
	}
	for range 16 {
		for _, c := range m.threads {
			m.heartbeat(c, true, false)
			m.checkExclusive()
		}
		m.advance(m.settings.HeartbeatInterval)
	}
	sg, active := m.group(), 0
	for _, c := range m.threads {
		active += len(c.running.In(streams.Active))
		isSame := func(a, b streams.AssignedTask) bool { return a.Task == b.Task && a.Role == b.Role }
		if target := m.member(c).Target; !slices.EqualFunc(c.running, target, isSame) {
			m.fail("%s runs %v, but its target is %v", c.join.MemberID, c.running, target)
		}
		if want := m.describeEndpoints(sg.Members()); c.endpoints != want {
			m.fail("%s knows the endpoints %q, want %q", c.join.MemberID, c.endpoints, want)
		}
	}
	if want := len(m.img.Topic("l").Partitions); active != want || sg.currentState() != Stable {
		m.fail("%d of %d tasks are active, and the group is %v", active, want, sg.currentState())
	}
}

func (m *streamsModel) hasValidTopics() bool {
	t, u, l := m.img.Topic("t"), m.img.Topic("u"), m.img.Topic("l")
	return t != nil && u != nil && l != nil && len(l.Partitions) == max(len(t.Partitions), len(u.Partitions))
}
