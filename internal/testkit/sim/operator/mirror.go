package operator

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The mirrored topics. Transactions write to txnTopic and tableTopic.
const (
	plainTopic = "plain"
	tableTopic = "table" // compacted
	txnTopic   = "txn"

	firstMirror        = "forth"
	plainPartitionsMax = 3
	siteDelay          = 15 * time.Millisecond // at most, between the sites
)

var (
	tablePartition = topic.Partition{Topic: tableTopic}
	txnPartition   = topic.Partition{Topic: txnTopic}
)

// A mirrorPlan holds what a seed chooses for both clusters.
type mirrorPlan struct {
	topics         []string
	tombstonesKept time.Duration // delete.retention.ms
	delay          time.Duration // of the deletions
	localRetention bool
	failback       bool
}

// A site is one of the two clusters.
type site struct {
	*run
	operator *caller // for the operator's goroutine
	emptied  bool    // a voter has lost its disk, and may not have its vote back
}

// A mirrorRun is a simulation of two clusters. Its methods are for the operator's goroutine, unless a comment says otherwise.
type mirrorRun struct {
	mirrorPlan
	rng            *rand.Rand
	source, target *site // a failback swaps them
	load           *load // the latest clients

	// Any goroutine may use these.
	plainPartitions atomic.Int32
	numbers, keys   atomic.Int64 // the last ones that clients have used
	acknowledged    atomic.Int64
	commits         sync.Map // has the value of each transaction whose commit was requested

	histories map[topic.Partition]*histories
	deleted   map[topic.Partition][]deletion
	dropped   []droppedTopic

	disputedKeys []string // of tableTopic; see recordLostTombstones and acceptDeletedKeys

	leg
}

// A leg is the state of one mirror, from its creation to its promotion.
type leg struct {
	name   string
	early  []record.Producer // the target has issued these IDs before the mirror existed
	copies map[topic.Partition]*watchedCopy

	targetEpochs map[epochKey]int32
	sourceEpochs map[epochKey]int32 // without a host

	healSites        func()    // ends the latest fault of the link early
	unreachableSince time.Time // zero while the target may reach the source
	recovered        bool      // the operator has run recover since the last audit

	// The causes for which a partition may fail, since the mirror last caught up.
	wentBack  bool // the source may lack records that the target has
	corrupt   bool // a power loss may have left corrupt ranges in the only replicas of the target
	recreated []string
}

// A deletion is a DeleteRecords request at the source.
type deletion struct{ before, time int64 }

// A droppedTopic was deleted at the source between two times.
type droppedTopic struct {
	name         string
	began, ended time.Time
}

// RunMirror is like Run, for two clusters. One is mirrored to the other, which is then promoted, and often mirrored back.
func RunMirror(seed uint64, history *slog.Logger) Result {
	m := newMirrorRun(seed, history)
	a, b := m.source, m.target
	history.Info("PLAN", "mirror", fmt.Sprintf("%+v", m.mirrorPlan), "a", fmt.Sprintf("%+v", a.plan), "b", fmt.Sprintf("%+v", b.plan))
	defer a.begin()()
	defer b.begin()()
	began := time.Now()
	var operator sync.WaitGroup
	operator.Go(func() { m.script(seed) })
	operator.Wait()
	a.operator.close()
	b.operator.close()
	return Result{
		Violation: cmp.Or(a.result.Violation, b.result.Violation), Counts: a.result.Counts, Virtual: time.Since(began),
		Acknowledged: int(m.acknowledged.Load()),
	}
}

func newMirrorRun(seed uint64, history *slog.Logger) *mirrorRun {
	a, b := newRun(seed, history), newRun(seed, history)
	b.rng, b.network, b.clients, b.result.Counts = a.rng, a.network, a.clients, a.result.Counts
	m := &mirrorRun{rng: a.rng, histories: map[topic.Partition]*histories{}, deleted: map[topic.Partition][]deletion{}}
	m.mirrorPlan = mirrorPlan{
		topics:         pick(m.rng, [][]string{{plainTopic, tableTopic, txnTopic}, {plainTopic, tableTopic, txnTopic}, {plainTopic, tableTopic}, {plainTopic, txnTopic}}),
		tombstonesKept: pick(m.rng, []time.Duration{5 * time.Second, 5 * time.Second, 12 * time.Second, time.Hour}),
		localRetention: oneIn(m.rng, 3), failback: oneIn(m.rng, 2),
	}
	m.plainPartitions.Store(1 + m.rng.Int32N(2))
	m.source, m.target = newSite(a, "a", ""), newSite(b, "b", pick(m.rng, []string{"", "c2Vjb25kLXNpdGUtb2YtMg", "c2Vjb25kLXNpdGUtb2YtMg"}))
	m.delay = pick(m.rng, []time.Duration{4 * time.Second, 20 * time.Second, mirroring.DefaultDelay})
	m.delayLinks(m.source.nodes, m.target.nodes, siteDelay)
	return m
}

func newSite(r *run, name, clusterID string) *site {
	r.plan = plan{site: name, clusterID: clusterID, voters: 1, minISR: 1, static: true, durable: oneIn(r.rng, 2), snapshots: oneIn(r.rng, 3)}
	if r.rng.IntN(5) < 2 {
		r.plan.voters, r.plan.minISR = voterCount, 2
	}
	r.addNodes()
	return &site{run: r, operator: r.newCaller()}
}

// siteSettings keep the internal topics small, and let compaction, retention and transaction timeouts act within seconds.
func (p plan) siteSettings() []string {
	return []string{
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", fmt.Sprint("default.replication.factor=", p.voters),
		fmt.Sprint("offsets.topic.replication.factor=", p.voters), fmt.Sprint("transaction.state.log.replication.factor=", p.voters),
		fmt.Sprint("transaction.state.log.min.isr=", p.minISR), "transaction.abort.timed.out.transaction.cleanup.interval.ms=2000",
		"log.cleaner.backoff.ms=2000", "log.retention.check.interval.ms=5000", "log.initial.task.delay.ms=500",
	}
}

func (m *mirrorRun) script(seed uint64) {
	start(slices.Concat(m.source.nodes, m.target.nodes)...)
	m.source.form()
	m.target.form()
	for _, name := range m.topics {
		m.createTopic(m.source, name)
	}
	m.startLoad(m.source)
	m.source.wait(12 * time.Second)
	m.runLeg(seed, 0, firstMirror, pick(m.rng, []int{1, 2, 2, 3}))
	if m.failback {
		m.source, m.target = m.target, m.source
		m.target.settle()
		m.runLeg(seed, 1, "back", m.rng.IntN(2))
	}
}

// runLeg creates a mirror, disturbs it, and promotes it.
func (m *mirrorRun) runLeg(seed, number uint64, name string, episodes int) {
	step := number << 8
	begin := func(what string) {
		step++
		m.rng = rand.New(rand.NewPCG(seed, 1+step)) // independent of how the previous step went
		for _, s := range []*site{m.source, m.target} {
			s.rng, s.incident = m.rng, fmt.Sprintf("mirror %s, %s", name, what)
		}
		m.source.logger.Info("OPERATOR begins " + m.source.incident)
	}
	begin("creation")
	diverged := m.wentBack
	m.leg = leg{name: name, copies: map[topic.Partition]*watchedCopy{}, targetEpochs: map[epochKey]int32{}, sourceEpochs: map[epochKey]int32{}}
	m.issueEarlyProducers()
	if number > 0 {
		m.prepareFailback(diverged)
	}
	m.createMirror(number > 0)
	m.pass(upTo(m.rng, 3*time.Second))
	for i := range episodes {
		begin(fmt.Sprint("episode ", i+1))
		m.episode()
		if oneIn(m.rng, 2) || m.corrupt {
			m.catchUp()
		}
	}
	begin("promotion")
	pick(m.rng, []func(){m.promoteAsPlanned, m.failOver})()
	m.checkNewProducers()
}

// form waits until the nodes have started, and creates the topics of the coordinators.
func (s *site) form() {
	s.await("forming the cluster", time.Minute, func() error { return ready(s.nodes...) })
	for kind := range int8(2) {
		s.await("finding a coordinator", time.Minute, func() error {
			req := &kmsg.FindCoordinatorRequest{CoordinatorKey: "any", CoordinatorType: kind}
			_, err := call(s.ctx, s.operator, "", req, 3, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
			return err
		})
	}
}

// partitions returns the partitions that the source has.
func (m *mirrorRun) partitions() (list []topic.Partition) {
	for _, name := range m.topics {
		for i := range m.partitionCount(name) {
			list = append(list, topic.Partition{Topic: name, Partition: i})
		}
	}
	return list
}

func (m *mirrorRun) partitionCount(name string) int32 {
	if name == plainTopic {
		return m.plainPartitions.Load()
	}
	return 1
}

func (m *mirrorRun) violate(format string, args ...any) { m.target.violate(format, args...) }

func (m *mirrorRun) record(action string, fields ...any) { m.target.record(action, fields...) }

// role names a site in the counts of a run.
func (m *mirrorRun) role(s *site) string {
	if s == m.source {
		return "source"
	}
	return "target"
}
