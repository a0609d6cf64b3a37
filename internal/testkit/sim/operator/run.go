package operator

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// A Result is the outcome of a run.
type Result struct {
	Violation    string         // the first invariant violation, if there is one
	Counts       map[string]int // of the incidents, the operator's actions and their outcomes
	Acknowledged int            // records
	Lost         int            // acknowledged records that the last audit could not read
	Virtual      time.Duration
}

// A run is one simulation. Its methods are for the operator's goroutine, unless a comment says otherwise.
type run struct {
	plan    plan
	rng     *rand.Rand
	streams *random.Seeded
	logger  *slog.Logger
	network *memnet.Network
	clients *memnet.Host
	ctx     context.Context // ends when the run does
	running sync.WaitGroup  // all goroutines
	result  Result

	nodes, voters, brokers []*node

	bucket    *bucket   // nil without tiered storage
	restarted time.Time // when the operator last restarted a node or ended a freeze, which begins the wait after a crash
	rival     string    // for a second cluster on the same tier, its kind

	ledger       *ledger
	schemas      *schemaLedger // nil without the registry
	partitions   []topic.Partition
	unreplicated []topic.Partition // those with one replica
	damaged      bool              // a disk may have corruption that no broker has read yet, and that outlasts the other copies
	incident     string            // the name of the current one
	allowed      remedies          // what the current incident may require of the operator
}

// Run simulates one seed. It writes the brokers' logs and the operator's actions to history. It must be called in a
// testing/synctest bubble.
func Run(seed uint64, history *slog.Logger) Result {
	r := newRun(seed, history)
	return r.runIncidents(seed, drawIncidents(r.rng, incidents))
}

// runIncidents forms a cluster, and audits it after each incident.
func (r *run) runIncidents(seed uint64, list []incident) Result {
	return r.execute(func() {
		if slices.ContainsFunc(list, func(i incident) bool { return i.name == earlierVolumes }) {
			r.runEarlierCluster()
		}
		r.form()
		if r.plan.registry {
			r.startRegistryClients()
		}
		for i, next := range list {
			r.rng = rand.New(rand.NewPCG(seed, uint64(2+i))) // independent of how the previous incident went
			r.incident, r.allowed = next.name, remedies{deletion: r.damaged}
			r.takeSnapshots()
			r.record("incident: " + next.name)
			next.happen(r)
			r.followManual()
			r.audit()
			r.removeSetAside()
		}
	})
}

func newRun(seed uint64, history *slog.Logger) *run {
	r := &run{rng: rand.New(rand.NewPCG(seed, 1)), streams: random.NewSeeded(seed), logger: history, ledger: newLedger(), incident: "startup"}
	r.network = new(memnet.Network)
	r.plan, r.clients, r.result.Counts = drawPlan(r.rng), r.network.AddHost("clients"), map[string]int{}
	return r
}

// execute adds the nodes, runs a script in the operator's goroutine, and ends all goroutines.
func (r *run) execute(script func()) Result {
	r.logger.Info("PLAN", "plan", fmt.Sprintf("%+v", r.plan))
	r.addNodes()
	defer r.begin()()
	began := time.Now()
	var operator sync.WaitGroup
	operator.Go(script)
	operator.Wait()
	r.result.Virtual, r.result.Acknowledged = time.Since(began), r.ledger.count()
	return r.result
}

func (r *run) addNodes() {
	for id := range int32(r.plan.voters + r.plan.observers) {
		r.nodes = append(r.nodes, r.newNode(id+1, r.plan.host(id+1)))
	}
	r.voters, r.brokers = r.nodes[:r.plan.voters], r.nodes
	if r.plan.dedicated {
		r.brokers = r.nodes[r.plan.voters:]
	}
}

// begin lets nodes and clients run until end is called.
func (r *run) begin() (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	r.ctx = ctx
	return func() {
		kill(r.nodes...)
		cancel()
		r.running.Wait()
	}
}

// form starts a new cluster, creates the main topic and waits until it has records.
func (r *run) form() {
	start(r.nodes...)
	r.await("forming the cluster", time.Minute, func() error { return ready(r.nodes...) })
	r.addTopic(mainTopic, mainPartitions, 3)
	r.awaitWrites(time.Minute)
}

// violate reports an invariant violation, and ends the operator's goroutine.
func (r *run) violate(format string, args ...any) {
	r.result.Violation = fmt.Sprintf("%s %s: %s", time.Now().Format("04:05.000"), r.incident, fmt.Sprintf(format, args...))
	r.logger.Error("VIOLATION", "err", r.result.Violation)
	runtime.Goexit()
}

// record counts and logs an action of the operator.
func (r *run) record(action string, fields ...any) {
	r.result.Counts[action]++
	r.logger.Info("OPERATOR "+action, fields...)
}

// poll calls pending at growing intervals until it returns nil or the time is over, and returns its last result.
func poll(within time.Duration, pending func() error) error {
	for began := time.Now(); ; time.Sleep(100*time.Millisecond + time.Since(began)/4) {
		err := pending()
		if err == nil || time.Since(began) >= within {
			return err
		}
	}
}

// await is like poll, but a timeout is a violation.
func (r *run) await(what string, within time.Duration, pending func() error) {
	err := poll(within, pending)
	if err != nil {
		r.violate("%s, after %v: %v", what, within, err)
	}
}

// wait lets a random time pass. Short times are more likely.
func (r *run) wait(most time.Duration) { time.Sleep(upTo(r.rng, most) >> r.rng.IntN(4)) }

func without(nodes []*node, excluded ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return slices.Contains(excluded, n) })
}

// fork returns a random generator for a task whose number of draws depends on more than the seed.
func (r *run) fork() *rand.Rand { return rand.New(rand.NewPCG(r.rng.Uint64(), 0)) }
