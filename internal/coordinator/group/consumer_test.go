package group

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func idOf(name string) uuid.UUID { return uuid.UUID{15: name[0]} }

func defaultSettings(string) Settings {
	return Settings{45 * time.Second, 5 * time.Second, time.Second}
}

// grow adds partitions to a topic, creating it if necessary. A count of 0 deletes the topic.
func (h *harness) grow(name string, count int) {
	id := idOf(name)
	id[0] = h.incarnation
	records, had := []metadata.Record{&metadata.TopicRecord{Name: name, TopicID: id}}, 0
	if t := h.img.Topic(name); t != nil {
		records, id, had = nil, t.ID, len(t.Partitions)
	}
	for p := range count {
		records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: int32(had + p), Replicas: []int32{0}})
	}
	if count == 0 {
		records = append(records, &metadata.RemoveTopicRecord{TopicID: id})
	}
	var err error
	if h.img, _, err = h.img.Apply(records, h.img.Offset+1, 1); err != nil {
		panic(err)
	}
	h.shard.o.topicCreated.Store(h.img.Offset)
}

func textOf(a consumer.Assignment) (text string) {
	for id, part := range a.Topics() {
		text += fmt.Sprintf("%c%v", id[15], part.Indexes())
	}
	return "{" + text + "}"
}

// consumerHeartbeat implements the script command "consumer-heartbeat".
func (h *harness) consumerHeartbeat(a args) {
	r := &HeartbeatRequest{
		Group: a.str("group", "g"), MemberID: a.str("member", ""), Epoch: int32(a.num("epoch", 0)), InstanceID: a.opt("instance"),
		Pattern: a.opt("pattern"), Assignor: a.opt("assignor"),
	}
	if a.has("topics") {
		r.Topics = strings.Split(a.str("topics", ""), ",")
	}
	if r.Epoch == 0 {
		r.RebalanceTimeout, r.Owned = new(20*time.Second), consumer.Assignment{}
	}
	if a.has("owned") {
		for _, t := range parseTopics(a.str("owned", "")) {
			r.Owned = r.Owned.With(idOf(t.Topic), t.Partitions)
		}
	}
	h.step(func(step *coordinator.Step) {
		h.shard.ConsumerHeartbeat(step, r, func(resp HeartbeatResponse) {
			switch {
			case resp.Err != nil:
				h.printf("%s: %s", r.MemberID, errName(resp.Err))
			case resp.Assignment == nil:
				h.printf("%s: epoch %d", resp.MemberID, resp.Epoch)
			default:
				h.printf("%s: epoch %d %s", resp.MemberID, resp.Epoch, textOf(*resp.Assignment))
			}
		})
	})
}

func (h *harness) explain(a args) {
	e := h.shard.explain(&coordinator.Step{Now: h.now}, a.str("group", "g"))
	h.printf("%s %s", e.Type, e.State)
	for _, m := range e.Holdups {
		h.printf("%s %s, for %v", m.Member, m.Why, m.Until.Sub(e.Now))
	}
	for _, r := range e.Rebalances {
		h.printf("%d over=%t %s", r.Epoch, !r.Ended.IsZero(), r.Reason)
	}
}

func TestBadInput(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newEmpty(t, Options{Settings: defaultSettings, Metadata: func() *metadata.Image { return metadata.NewImage("") }})
		f := func(want error, change func(*HeartbeatRequest)) {
			t.Helper()
			r := &HeartbeatRequest{Group: "g", MemberID: "m", RebalanceTimeout: new(time.Minute), Topics: []string{}, Owned: consumer.Assignment{}}
			change(r)
			if err := c.ConsumerHeartbeat(t.Context(), r).Err; !errors.Is(err, want) || len(fmt.Sprint(err)) > 1000 {
				t.Errorf("got %.1000v, want %v", err, want)
			}
		}
		many := func(digits int) (names []string) {
			for i := range 10_000 {
				names = append(names, fmt.Sprintf("%0*d", digits, i))
			}
			return names
		}
		long := strings.Repeat("x", 32<<10)
		f(ErrInvalidGroupID, func(r *HeartbeatRequest) { r.Group = long })
		f(ErrInvalidRequest, func(r *HeartbeatRequest) { r.MemberID = long })
		f(ErrInvalidRequest, func(r *HeartbeatRequest) { r.Pattern = &long })
		f(ErrInvalidRequest, func(r *HeartbeatRequest) { r.Rack = new(" ") })
		f(ErrInvalidRequest, func(r *HeartbeatRequest) { r.Topics = nil })
		f(ErrInvalidRequest, func(r *HeartbeatRequest) { r.Owned = nil })
		f(ErrInvalidRequest, func(r *HeartbeatRequest) { r.Epoch = -2 })
		f(ErrInvalidRequest, func(r *HeartbeatRequest) { r.Epoch = -3 })
		f(ErrUnsupportedAssignor, func(r *HeartbeatRequest) { r.Assignor = &long })
		f(ErrInvalidRegularExpression, func(r *HeartbeatRequest) { r.Pattern = new("(" + long[2:]) })
		f(coordinator.ErrBatchTooLarge, func(r *HeartbeatRequest) { r.Topics = many(249) })
		f(ErrGroupIDNotFound, func(r *HeartbeatRequest) { r.Epoch = -1 }) // the rejected requests did not create the group
		f(nil, func(r *HeartbeatRequest) { r.Topics = many(40) })
		f(nil, func(r *HeartbeatRequest) { r.Group, r.MemberID = long[1:], long[1:] })

		synctest.Wait()
		c.o.Config.MaxGroups, c.o.Config.ConsumerMaxSize = 2, 1
		f(ErrGroupMaxSizeReached, func(r *HeartbeatRequest) { r.MemberID = "" })
		f(ErrTooManyGroups, func(r *HeartbeatRequest) { r.Group = "third" })
		_, err := c.Commit(t.Context(), &CommitRequest{Group: "third", Generation: -1})
		if joined := joinFirst(t.Context(), c, "third"); err != ErrTooManyGroups || joined.Err != err {
			t.Errorf("a third group: commit %v, join %v", err, joined.Err)
		}
	})
}

// A generated member ID fits in a record even if the client ID has the maximum length.
func TestLongClientID(t *testing.T) {
	if id := newHarness().shard.newMemberID(strings.Repeat("x", 32767)); tooLong(id) {
		t.Errorf("the member ID has %d bytes, which is too long for a record", len(id))
	}
}

// A heartbeat that changes nothing should take the same time in a group of any size, write nothing, and retain no
// memory.
func BenchmarkHeartbeat(b *testing.B) {
	h := newHarness()
	h.grow("t", 1000)
	c := New(Options{Config: h.cfg, Log: &emptyLog{}, Partitions: h.shard.o.Partitions, Metadata: h.shard.o.Metadata, Settings: defaultSettings})
	defer c.Close()
	c.Lead(0, 0)
	var last HeartbeatResponse
	for range 1000 {
		last = c.ConsumerHeartbeat(b.Context(), &HeartbeatRequest{Group: "g", RebalanceTimeout: new(time.Hour), Topics: []string{"t"}, Owned: consumer.Assignment{}})
	}
	for b.Loop() {
		if last = c.ConsumerHeartbeat(b.Context(), &HeartbeatRequest{Group: "g", MemberID: last.MemberID, Epoch: last.Epoch}); last.Err != nil {
			b.Fatal(last.Err)
		}
	}
}
