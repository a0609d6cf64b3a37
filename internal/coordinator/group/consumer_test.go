package group

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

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
	records, had := []metadata.Record{&metadata.TopicRecord{Name: name, TopicID: idOf(name)}}, 0
	if t := h.img.Topic(name); t != nil {
		records, had = nil, len(t.Partitions)
	}
	for p := range count {
		records = append(records, &metadata.PartitionRecord{TopicID: idOf(name), PartitionID: int32(had + p), Replicas: []int32{0}})
	}
	if count == 0 {
		records = append(records, &metadata.RemoveTopicRecord{TopicID: idOf(name)})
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

// A modelClient is a consumer that follows its protocol but loses some responses.
type modelClient struct {
	HeartbeatRequest
	classic, waiting, joined bool
}

type consumerModel struct {
	*harness
	clients      []*modelClient
	incarnations int
}

// TestConsumerModel runs clients of both protocols with shared batches and failing appends (docs/decisions/0024). No
// partition may have two consumers, the state in memory must equal a replay of the full log and of the compacted log,
// and eventually every partition must be consumed.
func TestConsumerModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &consumerModel{harness: newHarness()}
		c.cfg.Downgrade = false
		c.restart()
		c.grow("t", 5)
		for _, instance := range []*string{nil, nil, nil, new("i"), new("j")} {
			c.clients = append(c.clients, &modelClient{HeartbeatRequest: HeartbeatRequest{InstanceID: instance}})
			c.restartClient(t, c.clients[len(c.clients)-1])
		}
		anyClient := func(t *rapid.T) *modelClient { return c.clients[rapid.IntRange(0, len(c.clients)-1).Draw(t, "client")] }
		beats := func(t *rapid.T) {
			for range 5 {
				c.send(anyClient(t), rapid.IntRange(0, 5).Draw(t, "lost") == 5)
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"heartbeats": beats, "heartbeats 2": beats, "heartbeats 3": beats,
			"resubscribe": func(t *rapid.T) { anyClient(t).subscribe(t) },
			"leave":       func(t *rapid.T) { c.leave(t, anyClient(t)) },
			"topic":       func(t *rapid.T) { c.grow("u", rapid.IntRange(0, 2).Draw(t, "more")) },
			"advance": func(t *rapid.T) {
				c.commit()
				c.advance(time.Duration(rapid.IntRange(1, 30).Draw(t, "seconds")) * time.Second)
			},
			"hold":    func(*rapid.T) { c.hold = true },
			"release": func(*rapid.T) { c.hold = false; c.commit() },
			"fail":    func(*rapid.T) { c.failAs = errors.New("disk failure") },
			"restart": func(*rapid.T) { c.commit(); c.restart() },
			"":        c.check,
		})
		c.settle(t)
	})
}

func (r *modelClient) subscribe(t *rapid.T) {
	r.Topics = rapid.SampledFrom([][]string{{"t"}, {"u", "t"}, {"u"}, {}}).Draw(t, "topics")
	r.Pattern = new(rapid.SampledFrom([]string{"", "", ".", "u", "none"}).Draw(t, "pattern"))
	r.Assignor = rapid.SampledFrom([]*string{nil, new("range")}).Draw(t, "assignor")
}

func (c *consumerModel) restartClient(t *rapid.T, r *modelClient) {
	c.incarnations++
	r.Group, r.MemberID, r.Epoch, r.Owned, r.RebalanceTimeout = "g", fmt.Sprint("m", c.incarnations), 0, consumer.Assignment{}, new(20*time.Second)
	r.classic = r != c.clients[0] && r.InstanceID == nil && rapid.Bool().Draw(t, "classic")
	r.subscribe(t)
}

func (c *consumerModel) leave(t *rapid.T, r *modelClient) {
	if r.waiting {
		return
	}
	r.Epoch, r.classic = consumer.EpochLeave, false
	if r.InstanceID != nil {
		r.Epoch = consumer.EpochStaticLeave
	}
	c.send(r, true)
	c.restartClient(t, r)
}

func (c *consumerModel) send(r *modelClient, lost bool) {
	if r.waiting {
		return
	}
	r.waiting = true
	req, onResponse := r.HeartbeatRequest, func(resp HeartbeatResponse) {
		_, failed := errors.AsType[*AppendError](resp.Err)
		r.waiting = false
		switch {
		case lost || failed || resp.Err == ErrRebalanceInProgress:
		case resp.Err != nil:
			r.Epoch, r.Owned = 0, consumer.Assignment{}
		default:
			r.Epoch, r.Owned = resp.Epoch, append(consumer.Assignment{}, *resp.Assignment...)
		}
	}
	c.step(func(step *coordinator.Step) {
		if r.classic {
			c.sendClassic(step, r, onResponse)
		} else {
			c.shard.ConsumerHeartbeat(step, &req, onResponse)
		}
	})
}

// sendClassic sends a classic heartbeat, followed by JoinGroup if the heartbeat fails and by SyncGroup otherwise.
func (c *consumerModel) sendClassic(step *coordinator.Step, r *modelClient, onResponse func(HeartbeatResponse)) {
	err := c.shard.Heartbeat(step, "g", r.MemberID, nil, r.Epoch)
	if err == nil || r.joined {
		r.joined = false
		c.shard.Sync(step, &SyncRequest{Group: "g", MemberID: r.MemberID, Generation: r.Epoch}, func(resp *SyncResponse) {
			a, _, _ := parseAssignment(resp.Assignment, c.img)
			onResponse(HeartbeatResponse{Err: resp.Err, Epoch: r.Epoch, Assignment: &a})
		})
		return
	}
	if err != ErrRebalanceInProgress {
		r.Owned = consumer.Assignment{}
	}
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: r.Topics}
	for id, part := range r.Owned.Topics() {
		sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: string(id[15:]), Partitions: part.Indexes()})
	}
	c.shard.Join(step, &JoinRequest{
		Group: "g", MemberID: r.MemberID, SessionTimeout: 45 * time.Second, RebalanceTimeout: 20 * time.Second, ProtocolType: consumerType,
		Protocols: []Protocol{{Name: "range", Metadata: sub.AppendTo(nil)}},
	}, func(resp *JoinResponse) {
		r.joined = resp.Err == nil
		onResponse(HeartbeatResponse{Err: resp.Err, Epoch: resp.Generation, Assignment: &r.Owned})
	})
}

// read returns the member that consumes each partition, and fails the test if a partition has two.
func (c *consumerModel) read(t *rapid.T) map[consumer.Partition]string {
	all := map[consumer.Partition]string{}
	for _, r := range c.clients {
		if g := c.shard.groups["g"]; g == nil || g.consumer().Member(r.MemberID) == nil {
			continue
		}
		for _, s := range r.Owned {
			if all[s.Partition] != "" && s.Topic == idOf("t") { // topic u is recreated with the same ID, unlike a real topic
				t.Fatalf("%s and %s both consume %v", r.MemberID, all[s.Partition], s)
			}
			all[s.Partition] = r.MemberID
		}
	}
	return all
}

func (c *consumerModel) check(t *rapid.T) {
	c.checkFootprints(t)
	if len(c.held) > 0 {
		return
	}
	c.read(t)
	last := map[string]int64{}
	for _, r := range c.log {
		last[string(r.Key)] = r.Offset
	}
	compacted := slices.DeleteFunc(slices.Clone(c.log), func(r coordinator.Replayed) bool { return last[string(r.Key)] != r.Offset || r.Value == nil })
	for _, log := range [][]coordinator.Replayed{c.log, compacted} {
		loaded := &harness{cfg: c.cfg, log: log, img: c.img}
		loaded.restart()
		if got, want := c.stateOf(t), loaded.stateOf(t); got != want {
			t.Fatalf("the group in memory is\n%s, but replaying the log yields\n%s", got, want)
		}
	}
}

func (h *harness) stateOf(t *rapid.T) string {
	b, err := json.Marshal(h.shard.DescribeConsumer("g"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(b), "null", "[]")
}

func (c *consumerModel) settle(t *rapid.T) {
	c.hold, c.failAs = false, nil
	c.commit()
	for range 40 {
		for _, r := range c.clients {
			c.send(r, false)
		}
		c.advance(2 * time.Second)
	}
	g, want := c.shard.groups["g"], 0
	for topic := range c.img.Topics() {
		if g.isSubscribed(topic.Name) {
			want += len(topic.Partitions)
		}
	}
	if got := len(c.read(t)); got != want || g.currentState() != Stable || g.size() != len(c.clients) {
		t.Fatalf("the group has %d members and is %v; they consume %d of %d partitions", g.size(), g.currentState(), got, want)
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
		f(ErrGroupIDNotFound, func(r *HeartbeatRequest) { r.Epoch = 1 }) // the rejected requests did not create the group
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
