package group

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// A shareConsumer is a client that follows the protocol as Java's does.
type shareConsumer struct {
	id       string
	rack     *string
	topics   []string
	epoch    int32
	isSent   bool // the coordinator is known to have the rack and the topics
	assigned consumer.Assignment
}

// A shareModel has two consumers, each of which may subscribe to t.
type shareModel struct {
	*shareFixture
	rng         *rand.Rand
	consumers   []*shareConsumer
	leaderEpoch int32
}

// Consumers leave, change their subscriptions and restart, while responses are lost, appends and the share coordinator
// fail, sessions expire, the topic changes, the group is deleted and its coordinator moves. No consumer gets a fatal
// error. In the end every partition has state and a consumer.
func TestShareModel(t *testing.T) {
	for seed := range testsize.Of[uint64](20, 2000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runShare(t, func(f *shareFixture) {
				m := &shareModel{shareFixture: f, rng: rand.New(rand.NewPCG(seed, 0)), consumers: []*shareConsumer{{id: "a"}, {id: "b"}}}
				for _, c := range m.consumers {
					m.restart(c)
				}
				for range 80 {
					m.randomStep()
				}
				m.settle()
			})
		})
	}
}

func (m *shareModel) randomStep() {
	switch c, n := m.consumers[m.rng.IntN(len(m.consumers))], m.rng.IntN(100); {
	case n < 50:
		m.heartbeat(c, m.rng.IntN(5) == 0)
	case n < 55:
		m.subscribe(c)
	case n < 59:
		m.restart(c)
	case n < 63:
		m.beat(c.id, consumer.EpochLeave)
		m.restart(c)
	case n < 68:
		m.leaderEpoch++
		m.c.Lead(0, m.leaderEpoch)
	case n < 76:
		m.setFaults(m.rng.IntN(6))
	case n < 79:
		t := m.image().Topic("t")
		m.apply(&metadata.PartitionRecord{TopicID: t.ID, PartitionID: int32(len(t.Partitions)), Replicas: []int32{0}})
	case n < 82:
		m.recreateTopic()
	case n < 86:
		m.c.Delete(m.Context(), []string{"g"}) // succeeds only if the group is empty
	case n < 88:
		_ = m.alter(7) // likewise
	case n < 96:
		time.Sleep(time.Duration(m.rng.IntN(5000)) * time.Millisecond)
	default:
		time.Sleep(time.Minute)
	}
}

// setFaults ends all faults, and starts the one with the given number, if there is one.
func (m *shareModel) setFaults(fault int) {
	m.locked(func() {
		m.appendErr, m.failing, m.delay = nil, nil, 0
		switch fault {
		case 1:
			m.appendErr = coordinator.ErrNotCoordinator
		case 2:
			m.failing = []int32{m.rng.Int32N(2)}
		case 3:
			m.delay = 3 * time.Second
		}
	})
}

func (m *shareModel) recreateTopic() {
	id := uuid.UUID{3, byte(m.image().Offset >> 8), byte(m.image().Offset)}
	m.apply(&metadata.RemoveTopicRecord{TopicID: m.image().Topic("t").ID})
	m.locked(func() { clear(m.states) })
	m.apply(&metadata.TopicRecord{Name: "t", TopicID: id}, &metadata.PartitionRecord{TopicID: id, Replicas: []int32{0}})
}

func (m *shareModel) subscribe(c *shareConsumer) {
	c.topics, c.isSent = [][]string{{"t"}, {"t"}, {"absent", "t"}, {"absent"}}[m.rng.IntN(4)], false
}

func (m *shareModel) restart(c *shareConsumer) {
	*c = shareConsumer{id: c.id, rack: []*string{nil, new("east"), new("west")}[m.rng.IntN(3)]}
	m.subscribe(c)
}

func (m *shareModel) heartbeat(c *shareConsumer, isLost bool) {
	r := &ShareHeartbeatRequest{Group: "g", MemberID: c.id, Epoch: c.epoch}
	if !c.isSent {
		r.Rack, r.Topics = c.rack, c.topics
	}
	resp := m.c.ShareHeartbeat(m.Context(), r)
	isFenced := errors.Is(resp.Err, ErrUnknownMemberID) || errors.Is(resp.Err, ErrFencedMemberEpoch)
	isRetriable := errors.Is(resp.Err, coordinator.ErrNotCoordinator)
	c.isSent = resp.Err == nil && !isLost
	switch {
	case resp.Err != nil && !isFenced && !isRetriable:
		m.Fatalf("%s got a fatal error in epoch %d: %v", c.id, c.epoch, resp.Err)
	case isLost || isRetriable:
	case isFenced:
		c.epoch, c.assigned = consumer.EpochJoin, nil
	default:
		c.epoch = resp.Epoch
		if resp.Assignment != nil {
			c.assigned = *resp.Assignment
		}
	}
}

func (m *shareModel) settle() {
	m.setFaults(0)
	for range 12 { // outlasts the backoff of a failed initialization
		for _, c := range m.consumers {
			m.heartbeat(c, false)
		}
		time.Sleep(5 * time.Second)
	}
	t, members := m.image().Topic("t"), m.c.DescribeShare(m.Context(), "g").Members
	var got, want consumer.Assignment
	for i, c := range m.consumers {
		if stored := members[i]; orBlank(stored.Rack) != orBlank(c.rack) || !slices.Equal(stored.Topics, c.topics) {
			m.Fatalf("%+v is stored as %+v", c, stored)
		}
		subscribes := slices.Contains(c.topics, "t")
		if subscribes != (len(c.assigned) > 0) {
			m.Fatalf("%s subscribes to %v, and has %v", c.id, c.topics, c.assigned)
		}
		if subscribes {
			got, want = append(got, c.assigned...), want.With(t.ID, sharegroup.AllOf(t).Indexes)
		}
	}
	if !got.Sorted().SamePartitions(want.Sorted()) {
		m.Fatalf("the consumers have %v, want %v", got, want)
	}
	m.locked(func() {
		if len(want) > 0 && len(m.states) != len(t.Partitions) {
			m.Errorf("the share coordinator has %v for %d partitions", m.states, len(t.Partitions))
		}
	})
}
