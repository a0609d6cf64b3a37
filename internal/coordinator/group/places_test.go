package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

const day = 24 * time.Hour

// A placesTest is a shard with gregor's defaults, and the topic t with two partitions.
type placesTest struct {
	*harness
	t      *testing.T
	ranges map[int32][2]int64 // start and end offset by partition; the others are unknown
	keeps  bool
}

func newPlacesTest(t *testing.T) *placesTest {
	p := &placesTest{harness: newHarness(), t: t, keeps: true}
	p.configure = func(o *Options) {
		o.Now = func() time.Time { return p.now }
		o.KeepsUnread = func() bool { return p.keeps }
		o.LogRanges = p.readRanges
	}
	p.grow("t", 2)
	p.reload()
	return p
}

func (p *placesTest) readRanges(_ context.Context, list []LogRange) {
	for i := range list {
		if r, known := p.ranges[list[i].Partition]; known {
			list[i].Start, list[i].End = r[0], r[1]
		}
	}
}

func (p *placesTest) reload() {
	p.restart()
	p.step(p.shard.Tick)
}

// addUnnoticed adds a partition to t without telling the shard.
func (p *placesTest) addUnnoticed() {
	r := &metadata.PartitionRecord{TopicID: idOf("t"), PartitionID: int32(len(p.img.Topic("t").Partitions)), Replicas: []int32{0}, Added: true}
	var err error
	if p.img, _, err = p.img.Apply([]metadata.Record{r}, p.img.Offset+1, 1); err != nil {
		p.t.Fatal(err)
	}
}

func (p *placesTest) add() {
	p.addUnnoticed()
	p.step(p.shard.followAdditions)
}

func (p *placesTest) tryCommit(group string, partition int32, offset int64) (err error) {
	r := &CommitRequest{Group: group, Generation: -1, RetentionMs: -1, Offsets: []CommitOffset{{Topic: "t", TopicID: idOf("t"), Partition: partition, Offset: offset}}}
	p.step(func(step *coordinator.Step) { p.shard.Commit(step, r, func(_ []error, e error) { err = e }) })
	p.step(p.shard.Tick)
	return err
}

func (p *placesTest) store(group string, partition int32, offset int64) {
	p.t.Helper()
	if err := p.tryCommit(group, partition, offset); err != nil {
		p.t.Fatal(err)
	}
}

func (p *placesTest) forget(group string, partitions ...int32) {
	p.step(func(step *coordinator.Step) {
		p.shard.DeleteOffsets(step, group, []TopicPartitions{{Topic: "t", Partitions: partitions}}, func([]error, error) {})
	})
}

func (p *placesTest) subscribe(group string) {
	r := &HeartbeatRequest{Group: group, MemberID: "m", Topics: []string{"t"}, RebalanceTimeout: new(time.Minute), Owned: consumer.Assignment{}}
	p.step(func(step *coordinator.Step) { p.shard.ConsumerHeartbeat(step, r, func(HeartbeatResponse) {}) })
}

// wait lets time pass, and runs one expiry.
func (p *placesTest) wait(d time.Duration) {
	p.now = p.now.Add(d)
	p.step(p.shard.Tick)
	p.advance(0)
}

// want checks the offsets of the first four partitions: a number, "start" for the log start offset, or "-".
func (p *placesTest) want(group, want string) {
	p.t.Helper()
	describe := func(r *FetchRequest) string {
		words := []string{"-", "-", "-", "-"}
		for _, t := range p.shard.Fetch(r).Topics {
			if t.Topic != "t" {
				continue
			}
			for _, o := range t.Offsets {
				switch {
				case o.atLogStart:
					words[o.Partition] = "start"
				case o.Offset >= 0:
					words[o.Partition] = fmt.Sprint(o.Offset)
				}
			}
		}
		return strings.Join(words, " ")
	}
	if got := describe(&FetchRequest{Group: group, Topics: []TopicPartitions{{Topic: "t", Partitions: []int32{0, 1, 2, 3}}}}); got != want {
		p.t.Errorf("group %s: got %s, want %s", group, got, want)
	}
	if got := describe(&FetchRequest{Group: group}); got != want {
		p.t.Errorf("all offsets of group %s: got %s, want %s", group, got, want)
	}
}

// wantAlways is want before and after a failover.
func (p *placesTest) wantAlways(group, want string) {
	p.t.Helper()
	p.want(group, want)
	p.reload()
	p.want(group, want)
}

func TestAddedPartitionHasAnImpliedOffset(t *testing.T) {
	p := newPlacesTest(t)
	p.store("early", 0, 5)
	p.addUnnoticed()
	p.wantAlways("early", "5 - start -")
	p.store("early", 0, 6)
	p.store("late", 0, 7)
	p.store("late", 0, 8)
	p.wantAlways("early", "6 - start -")
	p.wantAlways("late", "8 - - -")
	p.add()
	p.store("early", 2, 1)
	p.wantAlways("early", "6 - 1 start")
	p.wantAlways("late", "8 - - start")
	p.want("unknown", "- - - -")
}

func TestDeletedOffsetIsNotImplied(t *testing.T) {
	p := newPlacesTest(t)
	for _, group := range []string{"implied", "stored", "other", "all"} {
		p.store(group, 0, 5)
	}
	p.add()
	p.add()
	p.store("stored", 2, 1)
	p.forget("implied", 2)
	p.forget("stored", 2)
	p.forget("other", 0)
	p.forget("all", 0, 1, 2, 3)
	p.store("implied", 0, 6)
	p.wantAlways("implied", "6 - - start")
	p.wantAlways("stored", "5 - - start")
	p.wantAlways("other", "- - start start")
	p.wantAlways("all", "- - - -")
}

func TestMembersWithoutOffsetsReadAnAddedPartition(t *testing.T) {
	f := func(name string, add func(*placesTest)) {
		t.Run(name, func(t *testing.T) {
			p := newPlacesTest(t)
			p.subscribe("early")
			add(p)
			p.subscribe("late")
			p.wantAlways("early", "- - start -")
			p.wantAlways("late", "- - - -")
		})
	}
	f("running coordinator", (*placesTest).add)
	f("stopped coordinator", func(p *placesTest) {
		p.addUnnoticed()
		p.reload()
	})
	f("failed write", func(p *placesTest) {
		p.failAs = errors.New("disk failure")
		p.add()
		fetched := p.shard.Fetch(&FetchRequest{Group: "early", Topics: []TopicPartitions{{Topic: "t", Partitions: []int32{2}}}})
		if o := fetched.Topics[0].Offsets[0]; !o.atLogStart {
			p.t.Errorf("before the retry: got %+v", o)
		}
		p.advance(writeRetryBackoff)
	})
}

func TestOffsetsOutlastKafkasRetention(t *testing.T) {
	f := func(name string, keeps bool, offset int64, ranges map[int32][2]int64, want string) {
		t.Run(name, func(t *testing.T) {
			p := newPlacesTest(t)
			p.keeps, p.ranges = keeps, ranges
			p.store("g", 0, offset)
			p.wait(8 * day)
			p.wantAlways("g", want+" - - -")
			if exists := p.shard.groups["g"] != nil; exists != (want != "-") {
				t.Errorf("the group exists: %v", exists)
			}
		})
	}
	log := func(start, end int64) map[int32][2]int64 { return map[int32][2]int64{0: {start, end}} }
	f("unread records", true, 5, log(0, 9), "5")
	f("caught up", true, 9, log(0, 9), "9")
	f("caught up, and all records deleted", true, 9, log(9, 9), "9")
	f("some unread records deleted", true, 5, log(7, 9), "5")
	f("all unread records deleted", true, 5, log(9, 9), "-")
	f("unknown log", true, 5, nil, "5")
	f("unknown log start", true, 5, log(-1, 9), "5")
	f("retention is set", false, 5, log(0, 9), "-")
}

func TestOffsetOutlastsTheGracePeriodOfRecords(t *testing.T) {
	p := newPlacesTest(t)
	p.ranges = map[int32][2]int64{0: {9, 9}}
	p.store("g", 0, 5)
	hidden := undeletestate.HiddenRecord(idOf("t"), 0, &undeletestate.Hidden{Periods: make([]undeletestate.Period, 1)})
	var err error
	if p.img, _, err = p.img.Apply([]metadata.Record{hidden}, p.img.Offset+1, 1); err != nil {
		t.Fatal(err)
	}
	p.wait(8 * day)
	p.want("g", "5 - - -")
}

func TestExpiryOfGrownTopic(t *testing.T) {
	p := newPlacesTest(t)
	p.ranges = map[int32][2]int64{0: {9, 9}}
	p.store("g", 0, 5)
	p.add()
	p.wait(8 * day)
	p.wantAlways("g", "5 - start -") // the useless offset implies a useful one

	p.keeps = false
	p.store("g", 2, 1)
	p.wait(4 * day)
	p.wantAlways("g", "- - 1 -")
	p.store("g", 0, 9)
	p.wait(4 * day)
	p.wantAlways("g", "9 - - -") // the group does not read the added partition again
}

func (p *placesTest) wantGroups(want string) {
	p.t.Helper()
	var ids []string
	for _, l := range p.shard.List() {
		ids = append(ids, l.Group)
	}
	if got := strings.Join(ids, " "); got != want {
		p.t.Errorf("got the groups %s, want %s", got, want)
	}
}

func TestIdleGroupsGiveWayToNewOnes(t *testing.T) {
	for _, failover := range []bool{false, true} {
		p := newPlacesTest(t)
		p.cfg.MaxGroups = 4
		p.reload()
		for _, id := range []string{"d", "c", "b", "a"} {
			p.store(id, 0, 1)
			p.wait(time.Hour)
		}
		if err := p.tryCommit("early", 0, 1); err != ErrTooManyGroups {
			t.Errorf("no group is idle: got %v", err)
		}
		p.wait(8 * day)
		if failover {
			p.reload()
		}
		p.wantGroups("a b c d")
		p.store("x", 0, 1)
		p.wantGroups("a b c x")
		p.store("c", 0, 2)
		p.subscribe("y")
		p.step(p.shard.Tick)
		p.wantGroups("a c x y")
		p.store("a", 0, 2)
		if err := p.tryCommit("z", 0, 1); err != ErrTooManyGroups {
			t.Errorf("no group is idle any more: got %v", err)
		}
	}
}

func TestIdleMemoryIsSharedByShards(t *testing.T) {
	var m idleMemory
	first, second, now := new(Shard), new(Shard), time.Unix(1, 0)
	f := func(after time.Duration, excess, want int64) {
		t.Helper()
		now = now.Add(after)
		if got := m.keepFrom(now, excess); got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
	m.update(first, []idleGroup{{sinceMs: 10, bytes: 90}}, nil)
	m.update(second, []idleGroup{{sinceMs: 5, bytes: 10}, {sinceMs: 20, bytes: 30}}, nil)
	f(reclaimDelay, 0, 0)
	f(reclaimDelay, 30, 11)
	m.update(first, nil, nil)
	f(0, 30, 11) // the same round
	f(reclaimDelay, 30, 21)
}

func TestUnknownLogStartDelaysOnlyConsumers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPlacesTest(t)
		p.add()
		c := New(Options{Metadata: func() *metadata.Image { return p.img }, LogRanges: p.readRanges})
		defer c.Close()
		f := func(forConsumer bool, want string) {
			t.Helper()
			topics := []TopicOffsets{{Topic: "t", Offsets: []PartitionOffset{{Partition: 2, atLogStart: true}}}}
			err := c.resolveLogStarts(t.Context(), topics, forConsumer)
			if got := fmt.Sprint(cmp.Or[any](err, topics[0].Offsets[0].Offset)); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		f(true, coordinator.ErrLoading.Error())
		f(false, "0")
		time.Sleep(logStartPatience)
		f(true, "0")
		p.ranges = map[int32][2]int64{2: {7, 9}}
		f(true, "7")
		f(false, "7")
	})
}
