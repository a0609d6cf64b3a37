package group

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

type consumerModel struct {
	*harness
	instances []*modelInstance
	// protocolLists has the values of partition.assignment.strategy that the classic clients choose from. They share a protocol.
	protocolLists [][]string
	processes     int

	wasConsumerGroup bool
	conversions      int // of the group while it had members
}

// TestConsumerModel runs dynamic and static clients of both protocols, which restart with other protocols and
// subscriptions and lose responses. Topics change, appends fail or share batches (docs/decisions/0024), and the
// coordinator fails over. These properties must hold:
//
//   - No partition has two readers, except for a client that has missed a timeout.
//   - No client gets a fatal error.
//   - The state in memory equals a replay of the log, also if it is compacted before or during that. Kafka can replay it too.
//   - In the end, each subscribed partition is read by a subscriber, and the coordinator has each member's metadata.
func TestConsumerModel(t *testing.T) {
	var histories, converted, conversions int
	rapid.Check(t, func(t *rapid.T) {
		c := newConsumerModel(t)
		anyInstance := func(t *rapid.T) *modelInstance {
			return c.instances[rapid.IntRange(0, len(c.instances)-1).Draw(t, "instance")]
		}
		acts := func(t *rapid.T) {
			for _, i := range rapid.SliceOfN(rapid.IntRange(0, len(c.instances)-1), 4, 12).Draw(t, "instances") {
				c.act(t, c.instances[i])
				c.checkReaders(t)
			}
		}
		rounds := func(t *rapid.T) { c.rounds(t, rapid.IntRange(1, 12).Draw(t, "rounds"), 500*time.Millisecond) }
		restart := func(t *rapid.T) { c.restartProcess(t, anyInstance(t)) }
		t.Repeat(map[string]func(*rapid.T){
			"acts": acts, "acts 2": acts, "acts 3": acts,
			"rounds": rounds, "rounds 2": rounds,
			"restart": restart, "restart 2": restart,
			"resubscribe": func(t *rapid.T) { anyInstance(t).subscribe(t) },
			"disconnect":  func(t *rapid.T) { anyInstance(t).disconnect(); c.reconnect() },
			"topic":       c.changeTopic,
			"advance":     func(t *rapid.T) { c.pass(time.Duration(rapid.IntRange(1, 50).Draw(t, "seconds")) * time.Second) },
			"hold":        func(*rapid.T) { c.hold = !c.hold; c.commit() },
			"fail":        func(*rapid.T) { c.failAs = errors.New("disk failure") },
			"failover":    c.failover,
			"":            c.check,
		})
		c.settle(t)
		histories, converted, conversions = histories+1, converted+min(c.conversions, 1), conversions+c.conversions
	})
	t.Logf("%d of %d histories converted a group that had members, %d times in all", converted, histories, conversions)
	if !t.Failed() && converted < histories/4 {
		t.Error("too few histories have a conversion")
	}
}

func newConsumerModel(t *rapid.T) *consumerModel {
	c := &consumerModel{harness: newHarness()}
	c.cfg.Downgrade = rapid.IntRange(0, 4).Draw(t, "policy") < 4
	c.cfg.InitialRebalanceDelay = time.Duration(rapid.IntRange(0, 1).Draw(t, "initial delay")) * time.Second
	c.hasRealIDs = true
	c.restart()
	c.grow("t", 4)
	cooperative, eager := []string{cooperativeSticky}, []string{"range"}
	c.protocolLists = rapid.SampledFrom([][][]string{
		{cooperative},
		{cooperative, {"range", cooperativeSticky}, {cooperativeSticky, "range"}},
		{eager, {"range", cooperativeSticky}, {cooperativeSticky, "range"}},
	}).Draw(t, "protocol lists")
	for i := range rapid.IntRange(2, 4).Draw(t, "size") {
		r := &modelInstance{}
		if rapid.Bool().Draw(t, "static") {
			r.id = new(fmt.Sprint("i", i))
		}
		c.instances = append(c.instances, r)
		c.startProcess(t, r, true)
	}
	c.rounds(t, rapid.SampledFrom([]int{12, 12, 8, 0}).Draw(t, "rounds"), 500*time.Millisecond)
	return c
}

func (c *consumerModel) startProcess(t *rapid.T, r *modelInstance, isClassic bool) {
	c.processes++
	next := &modelClient{name: fmt.Sprint("p", c.processes), topics: []string{"t"}, mustJoin: true, reading: map[consumer.Partition]bool{}}
	if isClassic {
		next.protocols = rapid.SampledFrom(c.protocolLists).Draw(t, "protocols")
	} else {
		next.memberID = next.name
		next.assignor = rapid.SampledFrom([]*string{nil, new("range")}).Draw(t, "assignor")
	}
	next.rack = rapid.SampledFrom([]*string{nil, new("r")}).Draw(t, "rack")
	if rapid.IntRange(0, 2).Draw(t, "other subscription") == 2 {
		next.subscribe(t)
	}
	r.modelClient = next
	t.Logf("%s starts as instance %q with %v", next.name, orBlank(r.id), next.protocols)
}

func (r *modelClient) subscribe(t *rapid.T) {
	r.topics = rapid.SampledFrom([][]string{{"t"}, {"t", "u"}, {"u"}, nil}).Draw(t, "topics")
	if !r.isClassic() {
		r.pattern = rapid.SampledFrom([]string{"", "", ".", "u", "none"}).Draw(t, "pattern")
	}
}

func (c *consumerModel) restartProcess(t *rapid.T, r *modelInstance) {
	r.disconnect()
	clear(r.reading)
	if crashes := rapid.IntRange(0, 3).Draw(t, "crash") == 3; !crashes {
		c.leave(r)
		c.countConversion()
	}
	c.reconnect()
	c.startProcess(t, r, rapid.Bool().Draw(t, "classic"))
}

// changeTopic adds partitions to a topic, deletes it, or creates it again.
func (c *consumerModel) changeTopic(t *rapid.T) {
	name := rapid.SampledFrom([]string{"t", "u"}).Draw(t, "topic")
	deletes := c.img.Topic(name) != nil && rapid.IntRange(0, 2).Draw(t, "delete") == 2
	if deletes {
		c.grow(name, 0)
		c.incarnation++
	}
	if count := rapid.IntRange(0, 2).Draw(t, "partitions"); count > 0 {
		c.grow(name, count)
	}
}

// failover loads the shard again. The log may have some of the writes that the old coordinator has not seen committed.
func (c *consumerModel) failover(t *rapid.T) {
	for _, write := range c.held[:rapid.IntRange(0, len(c.held)).Draw(t, "surviving writes")] {
		c.append(write.Records, -1)
	}
	c.held = nil
	for _, r := range c.instances {
		if r.request != nil {
			r.disconnect()
		}
	}
	c.reconnect()
	c.restart()
}

// reconnect lets the least time pass in which a client can connect again.
func (c *consumerModel) reconnect() { c.now = c.now.Add(time.Millisecond) }

// rounds lets each client act once per interval.
func (c *consumerModel) rounds(t *rapid.T, count int, interval time.Duration) {
	for range count {
		for _, r := range c.instances {
			c.act(t, r)
			c.checkReaders(t)
		}
		c.pass(interval)
	}
}

// pass advances the time, and marks the clients that miss a timeout.
func (c *consumerModel) pass(d time.Duration) {
	c.commit()
	defer func(hold bool) { c.hold = hold }(c.hold)
	c.hold = false // timers run exclusively
	for end := c.now.Add(d); ; {
		at, ok := c.shard.Deadline()
		if !ok || at.After(end) {
			c.advance(end.Sub(c.now))
			return
		}
		before := c.standings()
		c.advance(max(at.Sub(c.now), 0))
		for i, now := range c.standings() {
			missedGeneration := before[i].owesJoin && now.generation > before[i].generation
			if before[i].isMember && !now.isMember || missedGeneration {
				c.instances[i].expel()
			}
		}
	}
}

// A standing is what the coordinator knows of a client.
type standing struct {
	isMember   bool
	owesJoin   bool // a classic group is waiting for its JoinGroup
	generation int32
}

func (c *consumerModel) standings() []standing {
	list := make([]standing, len(c.instances))
	for i, r := range c.instances {
		g := c.shard.groups["g"]
		if g == nil {
			break
		}
		m := g.byID[r.memberID]
		list[i] = standing{slices.Contains(g.memberIDs(), r.memberID), m != nil && m.join == nil && g.state == PreparingRebalance, g.generation}
	}
	return list
}

func (c *consumerModel) countConversion() {
	g := c.shard.groups["g"]
	isConsumerGroup := g.consumer() != nil
	if isConsumerGroup && !c.wasConsumerGroup && g.consumer().ClassicSize() > 0 || !isConsumerGroup && c.wasConsumerGroup && g != nil && g.size() > 0 {
		c.conversions++
	}
	c.wasConsumerGroup = isConsumerGroup
}

// checkReaders fails the test if a partition has two readers.
func (c *consumerModel) checkReaders(t *rapid.T) {
	c.countConversion()
	readers := map[consumer.Partition]string{}
	for _, r := range c.instances {
		for _, p := range r.owned() {
			switch {
			case !r.reading[p.Partition] || c.img.TopicByID(p.Topic) == nil:
			case readers[p.Partition] != "":
				t.Fatalf("%s and %s both read %s-%d", readers[p.Partition], r.name, nameOf(p.Partition), p.Index)
			default:
				readers[p.Partition] = r.name
			}
		}
	}
}

func (c *consumerModel) check(t *rapid.T) {
	c.checkInvariants(t)
	if len(c.held) > 0 {
		return
	}
	last := map[string]int64{}
	for _, r := range c.log {
		last[string(r.Key)] = r.Offset
	}
	isReplaced := func(r coordinator.Replayed) bool { return last[string(r.Key)] != r.Offset }
	compacted := slices.DeleteFunc(slices.Clone(c.log), func(r coordinator.Replayed) bool { return isReplaced(r) || r.Value == nil })
	read := rapid.IntRange(0, len(c.log)).Draw(t, "records read before the cleaner overtakes the load")
	overtaken := slices.Concat(c.log[:read], slices.DeleteFunc(slices.Clone(c.log[read:]), isReplaced))
	for _, log := range [][]coordinator.Replayed{c.log, compacted, overtaken} {
		loaded := &harness{cfg: c.cfg, log: log, img: c.img}
		loaded.restart()
		if got, want := c.stateOf(t), loaded.stateOf(t); got != want {
			t.Fatalf("the group in memory is\n%s, but replaying the log yields\n%s", got, want)
		}
	}
}

// checkHoldersInLog fails the test if two members hold a partition after any record. Kafka does not load such a log.
func (c *consumerModel) checkHoldersInLog(t *rapid.T) {
	loaded := &harness{cfg: c.cfg, img: c.img}
	loaded.restart()
	for _, r := range c.log {
		if err := loaded.shard.Replay(r); err != nil {
			t.Fatal(err)
		}
		var held consumer.Assignment
		for _, m := range loaded.shard.DescribeConsumer("g").Members {
			held = slices.Concat(held, m.Assigned, m.Revoking)
		}
		if count := len(held); len(held.Sorted()) < count {
			t.Fatalf("two members hold a partition after the record at offset %d", r.Offset)
		}
	}
}

func (h *harness) stateOf(t *rapid.T) string {
	d := h.shard.DescribeConsumer("g")
	d.Err = nil // a classic group is ahead of its record
	b, err := json.Marshal(d)
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(b), "null", "[]")
}

// settle ends the faults, waits until the members of crashed processes have expired, and checks the result.
func (c *consumerModel) settle(t *rapid.T) {
	c.hold, c.failAs = false, nil
	c.commit()
	t.Log("the faults end")
	c.rounds(t, 200, time.Second)
	c.checkHoldersInLog(t)
	g := c.shard.groups["g"]
	if g.currentState() != Stable || g.size() != len(c.instances) {
		t.Fatalf("the group has %d members and is %v", g.size(), g.currentState())
	}
	for topic := range c.img.Topics() {
		isSubscribed := slices.ContainsFunc(c.instances, func(r *modelInstance) bool { return r.subscribes(topic.Name) })
		for i := range topic.Partitions {
			var readers []string
			for _, r := range c.instances {
				if r.reads(topic, int32(i)) && r.subscribes(topic.Name) {
					readers = append(readers, r.name)
				}
			}
			if isSubscribed && len(readers) != 1 {
				t.Fatalf("%s-%d has the readers %v in a Stable %s group", topic.Name, i, readers, g.kind())
			}
		}
	}
	for _, r := range c.instances {
		if g.consumer() == nil {
			break
		}
		m := g.consumer().Member(r.memberID)
		got := fmt.Sprintf("%q", []any{m.Topics, m.Pattern, orBlank(m.Rack), orBlank(m.Assignor)})
		if want := fmt.Sprintf("%q", []any{r.topics, r.pattern, orBlank(r.rack), orBlank(r.assignor)}); got != want {
			t.Fatalf("the topics, pattern, rack and assignor of %s are %s, want %s", r.name, got, want)
		}
	}
}

// reads reports whether the client reads a partition. A classic client knows the topic only by its name.
func (r *modelClient) reads(topic *metadata.Topic, index int32) bool {
	return slices.ContainsFunc(r.owned(), func(p consumer.AssignedPartition) bool {
		return p.Index == index && (p.Topic == topic.ID || r.isClassic() && nameOf(p.Partition) == topic.Name)
	})
}
