package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/internal/testkit/sim/operator"
)

// The main topic, and the timing of a run.
const (
	topicName         = "t"
	partitions        = 3
	replicationFactor = 3

	faultPhase = time.Minute
	tick       = 25 * time.Millisecond

	// After the last fault, every partition must accept records within serviceTimeout, and all replicas must be
	// identical within recoveryTimeout.
	serviceTimeout  = 20 * time.Second
	recoveryTimeout = 40 * time.Second
)

// A Result is the outcome of a run.
type Result struct {
	Violation             string         // the first invariant violation, if there is one
	Faults                map[string]int // how often each fault was injected
	Acknowledged          int            // records
	Commits, Transactions int64
	Shares                int // confirmed acceptances and rejections of share consumers
	DeadLetters           int
	Tasks                 int // active tasks that streams members have received
	Tier                  TierCounts
	Virtual               time.Duration
	Recovered             time.Duration // from the last fault until every partition had accepted a record
	Degraded              time.Duration // from the degradation of a node until everything was served again

	// Outages has the longest time without service after a single fault, under a description of the fault.
	Outages map[string]time.Duration
}

// Options change what a seed would choose.
type Options struct {
	Tiered  bool // use tiered storage
	Focused bool // use tiered storage, and only the clients and phases that concern it (focused.go)
	Status  bool // only check what is reported during and after lasting faults (status.go)
	Races   bool // only inject faults at chosen moments (races.go)

	// PowerCut runs only the power loss without syncs (powercut.go), on a new cluster.
	PowerCut bool

	// Features makes the optional features more frequent (features.go).
	Features bool

	// Operator runs a seed of package operator instead. Of the other options, only Tiered applies then.
	Operator bool

	// Registry runs a seed of package operator with the schema registry. No other option applies then.
	Registry bool

	// Mirror runs a seed of package operator with two clusters and a mirror. No other option applies then.
	Mirror bool

	// Undelete runs a seed of package operator that deletes and undeletes topics. No other option applies then.
	Undelete bool
}

// A simulation is one run. Only the goroutine of Run uses its fields, unless a comment says otherwise.
type simulation struct {
	rng      *rand.Rand
	plan     plan
	streams  *random.Seeded
	logger   *slog.Logger
	network  memnet.Network
	clients  *memnet.Host
	nodes    []*node
	checker  *checker
	traffic  traffic
	metadata *metadataWatch
	alarms   falseAlarms

	// Any goroutine may use these.
	forwarded forwardLedger
	serial    atomic.Int32 // numbers the clients and the replayed requests

	// The state of tiered storage. bucket is nil without it. Any goroutine may use all but tier.
	bucket   *bucket
	expiring expiringLedger
	reads    committedReads
	tier     tierChecker

	// The state of the optional features. The pointers are nil without their feature. Any goroutine may use schemas.
	backups *backups
	standby *standalone
	schemas schemaLedger

	// Each value sent to skipPause ends one transactor's pause between two transactions. Any goroutine may use it.
	skipPause chan struct{}

	// A transactor that finds a channel in holdEnd waits for it to be closed before it ends its transaction.
	// Any goroutine may use it.
	holdEnd chan chan struct{}

	// leadersKnown is closed when a focused run is healthy after its last fault.
	leadersKnown chan struct{}

	probeRounds int64 // how many times probes were started

	ctx      context.Context // ends when the run does
	running  sync.WaitGroup  // all goroutines
	timers   []timer
	dataLost bool // a disk has lost data, and the cluster has not been fully replicated since
	faults   map[string]int
	cuts     map[*memnet.Link]int    // how many current faults have cut each link
	targets  map[topic.Partition]int // how many reassignments were requested, not counting repetitions

	// avoided is the ID of a degraded node that no longer leads any partition, or 0. Clients skip that node, as real
	// clients would after reading the metadata. Otherwise they would time out there in each round, and so would every
	// transaction.
	avoided atomic.Int32

	votersChanged time.Time // when a change of the voters was last requested
}

type timer struct {
	at time.Time
	do func()
}

// Run simulates one seed. It writes the brokers' logs and the injected faults to history. It must be called in a
// testing/synctest bubble.
func Run(seed uint64, o Options, history *slog.Logger) Result {
	if o.Operator || o.Registry || o.Mirror || o.Undelete {
		run := operator.Run
		switch {
		case o.Undelete:
			run = operator.RunUndelete
		case o.Mirror:
			run = operator.RunMirror
		case o.Registry:
			run = operator.RunRegistry
		case o.Tiered:
			run = operator.RunTiered
		}
		r := run(seed, history)
		return Result{Violation: r.Violation, Faults: r.Counts, Acknowledged: r.Acknowledged, Virtual: r.Virtual}
	}
	s := &simulation{rng: rand.New(rand.NewPCG(seed, 0)), streams: random.NewSeeded(seed), logger: history, metadata: newMetadataWatch()}
	s.faults, s.cuts, s.targets = map[string]int{}, map[*memnet.Link]int{}, map[topic.Partition]int{}
	s.skipPause, s.holdEnd = make(chan struct{}), make(chan chan struct{}, 1)
	var end context.CancelFunc
	s.ctx, end = context.WithCancel(context.Background())
	began := time.Now()
	s.plan, s.clients = drawPlan(s.rng), s.network.AddHost("clients")
	if o.Focused || o.Races { // self-repair would move the replicas of a race, and compaction would outrun its backups
		s.plan.focus()
	} else if o.Status {
		s.plan.checkStatus(s.rng)
	}
	s.plan.flush = s.plan.flush && !o.PowerCut
	s.plan.lazy = seed%2 == 1
	s.checker = newChecker(s.plan.lagMax, history)
	s.forwarded.violate, s.forwarded.executed = s.checker.violate, map[requestID]bool{}
	if !o.Status && !o.Races {
		s.plan.tier = drawTierPlan(seed, o)
	}
	if s.plan.tier.enabled {
		s.prepareTier()
	}
	s.plan.features = drawFeaturePlan(seed, o, s.plan.grows)
	for _, pair := range s.plan.featurePairs() {
		s.faults[pair]++
	}
	history.Info("PLAN", "seed", seed, "plan", fmt.Sprintf("%+v", s.plan))
	s.faults["seeds with "+s.plan.timeouts()]++
	r := Result{Faults: s.faults, Outages: map[string]time.Duration{}}
	switch {
	case s.plan.status:
		s.runStatus()
	case o.Races:
		s.runRaces()
	case s.plan.focused:
		s.runFocused(&r)
	case o.PowerCut:
		if s.build() && s.await("replication of the new topics", recoveryTimeout, s.healthy) {
			s.cutPower()
		}
	default:
		s.run(&r)
	}
	if raised := s.alarms.raised.Load(); raised > 0 {
		s.faults["seeds with false alarms"], s.faults["false alarm"] = 1, int(raised)
	}
	if err := s.checker.firstViolation(); err != nil {
		r.Violation = err.Error()
		history.Error("VIOLATION", "err", err)
	}
	r.Virtual, r.Acknowledged = time.Since(began), s.checker.acknowledged()
	r.Commits, r.Transactions = s.checker.commits.Load(), s.checker.transactions.Load()
	r.Shares, r.Tasks = s.checker.shares.confirmations(), s.checker.tasks.granted()
	if s.plan.tier.enabled {
		r.Tier = s.tierCounts()
	}
	end()
	for _, n := range s.nodes {
		n.kill()
	}
	s.network.Heal()
	s.running.Wait()
	return r
}

// addNode adds a node that is not configured or running yet.
func (s *simulation) addNode() *node {
	n := newNode(s, int32(len(s.nodes)+1))
	for _, o := range s.nodes {
		s.delay(n, o, usualDelay)
		s.delay(o, n, usualDelay)
	}
	s.nodes = append(s.nodes, n)
	return n
}

// build starts three voters and creates the topics. Half of the seeds, and all with self-repair, add a fourth node,
// either a broker or a broker and controller. For some seeds, a node is down while the topics are created.
func (s *simulation) build() bool {
	quorum := pick(s.rng, []string{staticQuorum, dynamicQuorum})
	for range 3 {
		s.addNode().join(bothRoles, quorum)
	}
	if s.rng.IntN(2) == 0 || s.plan.repairs {
		s.addNode().join(pick(s.rng, []string{"broker", bothRoles}), quorum)
	}
	if !s.await("startup", serviceTimeout, s.allServe) {
		return false
	}
	if s.rng.IntN(4) == 0 {
		b := &injection{simulation: s, node: s.nodes[2], other: s.nodes[0], duration: time.Hour}
		s.inject("down while topics are created", fault{apply: (*injection).stop}, b)
		s.await("shutdown", serviceTimeout, b.node.isDown)
	}
	defer s.heal()
	return s.createTopics(replicationFactor)
}

func (s *simulation) run(r *Result) {
	begin := s.build
	if s.plan.grows {
		begin = s.grow
	}
	if !begin() || !s.await("replication of the new topics", recoveryTimeout, s.healthy) || !s.prepareFeatures() {
		return
	}
	producing, stop := context.WithCancel(s.ctx)
	defer stop()
	sharing, stopSharing := context.WithCancel(s.ctx)
	defer stopSharing()
	s.startClients(producing, sharing)
	began := time.Now()
	ok := s.await("the first requests", serviceTimeout, func() error { return s.checker.allServedSince(began) })
	ok = ok && s.failover(r.Outages) && s.endure() // first, because the detectors are more patient with a node that has failed before
	ok = ok && s.deposeShareLeader() && s.pauseLeader() && s.endureStoreFault()
	if ok && s.plan.degrades {
		r.Degraded, ok = s.degrade()
	}
	if !ok || s.plan.repairs && !s.repair() || s.plan.absence && !s.absence() || s.plan.features.undelete && !s.undelete() {
		return
	}
	r.Recovered = s.overlapFaults(faultPhase, func() {
		s.maybeFault(faults, faultEvery)
		if s.plan.tier.enabled {
			s.maybeFault(tierFaults, 2*faultEvery)
		}
	})
	stop()
	if s.await("recovery after the last fault", recoveryTimeout, s.settled) {
		s.auditTier()
		s.checker.checkFinal(s.nodes, s.plan.tier.enabled)
		s.compareTables()
		s.startShareFeeders(sharing)
		r.DeadLetters = s.auditShares()
		stopSharing()
		s.auditFeatures()
		s.auditSetAside()
		s.emptyBucket()
		if !s.plan.flush && s.checker.firstViolation() == nil {
			s.cutPower()
		}
	}
}

// overlapFaults calls inject at every tick for a time, and then ends all faults. It returns how long it took after that
// until every partition had accepted a record.
func (s *simulation) overlapFaults(phase time.Duration, inject func()) time.Duration {
	s.alarms.enabled.Store(true)
	for until := time.Now().Add(phase); time.Now().Before(until) && s.checker.firstViolation() == nil; s.step() {
		inject()
	}
	s.alarms.enabled.Store(false)
	s.heal()
	healed := time.Now()
	s.await("service after the last fault", serviceTimeout, func() error { return s.checker.servedSince(healed) })
	return time.Since(healed)
}

// heal ends all faults.
func (s *simulation) heal() {
	s.logger.Info("all faults end")
	s.runTimers(func(timer) bool { return true })
}

// step advances time by one tick, checks the invariants, runs the timers that are due, and restarts nodes.
func (s *simulation) step() {
	time.Sleep(tick)
	synctest.Wait()
	s.checker.checkNodes(s.nodes, s.logger)
	s.checkTier()
	s.dataLost = s.dataLost && s.healthy() != nil
	s.runTimers(func(a timer) bool { return !a.at.After(time.Now()) })
	for _, n := range s.nodes {
		n.supervise()
	}
}

func (s *simulation) after(d time.Duration, do func()) {
	s.timers = append(s.timers, timer{time.Now().Add(d), do})
}

// runTimers runs and removes the timers for which due returns true.
func (s *simulation) runTimers(due func(timer) bool) {
	s.timers = slices.DeleteFunc(s.timers, func(a timer) bool {
		if !due(a) {
			return false
		}
		a.do()
		return true
	})
}

// await steps until pending returns nil. It reports false if there is a violation, and a timeout counts as one.
func (s *simulation) await(what string, within time.Duration, pending func() error) bool {
	for until := time.Now().Add(within); s.checker.firstViolation() == nil; {
		s.step()
		err := pending()
		if err == nil {
			return true
		}
		if time.Now().After(until) {
			s.checker.violate("%s, after %v: %v", what, within, err)
		}
	}
	return false
}

func (n *node) isDown() error {
	if n.process != nil {
		return fmt.Errorf("node %d is still running", n.id)
	}
	return nil
}

func (s *simulation) allServe() error {
	for _, n := range s.nodes {
		if n.broker() == nil || n.process.stopping || n.faults.noSpace.Load() {
			return fmt.Errorf("node %d is not serving", n.id)
		}
	}
	return nil
}

// healthy returns nil if all nodes are serving and every partition is fully replicated, and otherwise what is missing.
func (s *simulation) healthy() error {
	if err := s.allServe(); err != nil {
		return err
	}
	for _, n := range s.nodes {
		if err := n.healthy(s.nodes); err != nil {
			return fmt.Errorf("node %d: %w", n.id, err)
		}
	}
	return nil
}

// settled is like healthy, but also requires that self-repair and all transactions have ended, and that the replicas of
// each partition have the same offsets.
func (s *simulation) settled() error {
	if err := s.healthy(); err != nil {
		return err
	}
	if s.checker.audits.Load() < transactors {
		return errors.New("a transaction is still open, or its coordinator is unavailable")
	}
	for p := range int32(partitions) {
		all := replicasOf(s.nodes, p)
		for _, r := range all {
			if a, b := all[0].log.Offsets(), r.log.Offsets(); a.End != b.End || b.HighWatermark != b.End || r.state.Leading && lowestStart(all) < b.LogStart {
				return fmt.Errorf("partition %d: %v", p, all)
			}
		}
	}
	return cmp.Or(s.repairEnded(), s.tierSettled())
}

func (s *simulation) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(s.nodes), func(o *node) bool { return o == n })
}

// fork returns a random generator for another goroutine.
func (s *simulation) fork() *rand.Rand { return rand.New(rand.NewPCG(s.rng.Uint64(), 0)) }

func pick[T any](rng *rand.Rand, of []T) T { return of[rng.IntN(len(of))] }

func upTo(rng *rand.Rand, d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
