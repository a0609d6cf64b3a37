package mirror

import (
	"regexp"
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A view is the parsed state of all mirrors in one metadata image. It is immutable.
type view struct {
	img     *metadata.Image
	mirrors map[string]*mirrorView
}

// A mirrorView is one mirror of a view.
type mirrorView struct {
	*mirrorstate.Mirror
	name        string
	selection   mirroring.Selection
	coordinator int32        // the broker that does the work for the whole mirror, or -1
	topics      []*topicView // sorted by name
	byName      map[string]*topicView
	led         []partitionView // by this broker
}

// A topicView is a mirrored topic.
type topicView struct {
	*metadata.Topic
	state   *mirrorstate.Topic
	configs map[string]string // the local ones
	stored  []mirrorstate.Partition

	overrides []string
	policy    mirrorstate.Policy
	whyKept   error // if the topic is Gone; see mirrorstate.WhyKept
}

// A partitionView is a partition of a mirrored topic.
type partitionView struct {
	*topicView
	index int32
}

func newView(img *metadata.Image, self int32) *view {
	v := &view{img: img, mirrors: map[string]*mirrorView{}}
	oldestPresent := map[string]func() int64{}
	for _, name := range mirrorstate.Names(img) {
		oldestPresent[name] = sync.OnceValue(func() int64 { return mirrorstate.OldestPresent(img, name) })
		m := &mirrorView{Mirror: mirrorstate.MirrorOf(img, name), name: name, coordinator: coordinatorOf(img, name), byName: map[string]*topicView{}}
		m.selection, _ = m.Selection() // the controller has checked it
		v.mirrors[name] = m
	}
	for t, s := range mirrorstate.Topics(img) {
		m := v.mirrors[s.Mirror]
		if m == nil {
			continue
		}
		tv := &topicView{Topic: t, state: s, configs: img.TopicConfigs(t.Name), stored: make([]mirrorstate.Partition, len(t.Partitions))}
		tv.overrides = mirrorstate.OverridesOf(img, t)
		tv.policy = m.Policy(tv.overrides)
		if s.Gone > 0 {
			tv.whyKept = mirrorstate.WhyKept(img, t, oldestPresent[s.Mirror]())
		}
		for i, p := range t.Partitions {
			tv.stored[i] = mirrorstate.PartitionOf(img, t.ID, int32(i))
			if p.Leader == self {
				m.led = append(m.led, partitionView{tv, int32(i)})
			}
		}
		m.topics, m.byName[t.Name] = append(m.topics, tv), tv
	}
	return v
}

// activeBrokers returns the brokers that may lead partitions, sorted.
func activeBrokers(img *metadata.Image) (ids []int32) {
	for _, b := range img.Brokers() {
		if !b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// coordinatorOf chooses a broker for a mirror. Two brokers may briefly disagree, which only repeats some work.
func coordinatorOf(img *metadata.Image, name string) int32 {
	ids := activeBrokers(img)
	if len(ids) == 0 {
		return -1
	}
	return ids[topic.PartitionFor(name, int32(len(ids)))]
}

// matching returns the topics whose names match a pattern. nil matches all.
func (m *mirrorView) matching(pattern *regexp.Regexp) []*topicView {
	return slices.DeleteFunc(slices.Clone(m.topics), func(t *topicView) bool { return !t.matches(pattern) })
}

func (t *topicView) matches(pattern *regexp.Regexp) bool {
	return pattern == nil || pattern.MatchString(t.Name)
}

func (p partitionView) id() topic.Partition {
	return topic.Partition{Topic: p.Name, Partition: p.index}
}

func (p partitionView) own() *mirrorstate.Partition { return &p.stored[p.index] }

// caughtUp is mirrorstate.Topic.CaughtUpTime.
func (p partitionView) caughtUp(end int64) int64 { return p.state.CaughtUpTime(p.own().CaughtUp, end) }

// change returns a change of the partition by its leader, without its content.
func (p partitionView) change() mirrorstate.PartitionChange {
	return mirrorstate.PartitionChange{TopicID: p.ID, Partition: p.index, LeaderEpoch: p.Partitions[p.index].LeaderEpoch}
}
