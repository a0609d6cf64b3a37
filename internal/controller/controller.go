package controller

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller/clocks"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// A Quorum commits metadata records. *quorum.Quorum implements it.
type Quorum interface {
	// Tail returns the metadata including all proposed records, committed or not.
	Tail() quorum.Tail
	// Propose proposes records that were decided on t. wait returns once they are committed and published. If there are
	// no records, it waits for those in t instead. Propose returns quorum.ErrStale if t is no longer the newest Tail.
	Propose(ctx context.Context, t quorum.Tail, records []metadata.Record) (wait func(context.Context) error, err error)
}

// Options configure a Controller.
type Options struct {
	Quorum Quorum
	Rules  Rules
	Random io.Reader        // must not fail; nil means the host's
	Now    func() time.Time // time.Now when nil
	Logger *slog.Logger     // nil discards log messages

	// Memory learns which clients add ACLs, users, tokens, quotas and configs. It may be nil.
	Memory *statebudget.Account

	// ConfirmLeadership returns an error unless this node is still the active controller. Nil means that it always is.
	ConfirmLeadership func(context.Context) error

	// Leads reports whether this is the active controller. If it is nil, the controller is always active.
	Leads func() bool

	// SessionTimeout is how long a broker stays unfenced without a heartbeat (broker.session.timeout.ms). It is 0 in a
	// single-node cluster, whose broker is unfenced when it registers.
	SessionTimeout time.Duration
	// Liveness finds failed brokers before their sessions expire. It may be nil.
	Liveness *liveness.Monitor
	// Clocks exchanges times with the brokers, and Holds decides whether this node may trust its own. Both may be nil.
	Clocks *clocks.Watch
	Holds  hold.Gate
	// Voters take over if the brokers cannot reach this controller. It may be nil.
	Voters OtherVoters

	// BalanceInterval is how often preferred leaders are elected (leader.imbalance.check.interval.seconds). 0 disables
	// that.
	BalanceInterval time.Duration
	// UncleanInterval is how often unclean elections are tried for leaderless partitions that allow them
	// (unclean.leader.election.interval.ms). If it is 0, they are tried only when the partition changes.
	UncleanInterval time.Duration

	// DeletesTopics allows the controller to delete the topics of a mirror, and those that probes have abandoned
	// (delete.topic.enable).
	DeletesTopics bool
}

// Rules supply the node's configuration to decisions. The functions must not call the Controller.
type Rules struct {
	// TopicDefaults returns the partition count and replication factor for topics that do not specify them
	// (num.partitions, default.replication.factor). The factor is 0 if this node's file does not set it.
	TopicDefaults func() (partitions int32, replicationFactor int16)

	// MinISR is the min.insync.replicas in this node's file, or 0.
	MinISR int

	// ValidateConfigs checks the complete configuration that a resource would have. Its error is sent to the client, as
	// InvalidConfig unless it is an *Error. If it is nil, every configuration is accepted.
	ValidateConfigs func(r metadata.ConfigResource, configs map[string]string) error

	// Topics returns a function that looks up a topic's rules in an image. If it is nil, every topic has the defaults.
	Topics func(img *metadata.Image) func(topic string) TopicRules

	// TopicPolicy returns the operator's rules for topics in an image, or nil if there are none. It may be nil.
	TopicPolicy func(img *metadata.Image) *config.TopicPolicy

	// MissingOverrides returns a function that looks up the configs that an internal topic lacks in an image, where the
	// defaults would lose its records. It may be nil.
	MissingOverrides func(img *metadata.Image) func(topic string) map[string]string

	// ListConfig reports whether a key is a list, and returns its default value. If it is nil, no key is a list.
	ListConfig func(r metadata.ConfigResource, key string) (value string, isList bool)

	// Controllers are the ids of the nodes that the configuration names as controllers, whether they have registered or
	// not.
	Controllers []int32

	// IgnoresCase rejects a new topic whose name differs from another only in case, because the partitions of the two
	// would share directories. A controller knows only its own file system.
	IgnoresCase bool

	// HasRoomForPartitions reports whether the disk of the metadata log has space for count new partitions. It may be
	// nil.
	HasRoomForPartitions func(count int) bool

	// OwnHeap returns this node's ID and the heap limit of its state, which exists even if it announces none. It may be nil.
	OwnHeap func() (node int32, heap int64)

	Tokens TokenRules

	// impaired are the brokers that elections avoid (see session.impaired). The controller sets it for each decision.
	impaired []int32
	// bySuperUser is Requester.SuperUser. The controller sets it for each decision.
	bySuperUser bool
}

// A decisionContext holds all inputs of a decision other than the Image and the request. Equal inputs produce identical
// records.
type decisionContext struct {
	Rules
	now        time.Time
	random     *seed // the decision's only source of randomness
	nextOffset int64 // offset of the decision's first record
	epoch      int32 // the quorum's leader epoch

	mutations *allowance
	sessions  *sessions
	holds     hold.Gate
}

// source returns the decision's random stream. Each call restarts it.
func (g *decisionContext) source() *rand.ChaCha8 { return rand.NewChaCha8(g.random.get()) }

// A seed is drawn on first use, so that decisions without randomness do not advance the shared stream.
type seed struct {
	stream io.Reader // nil once the seed is drawn
	bytes  [32]byte
}

func (s *seed) get() [32]byte {
	if s.stream != nil {
		random.Fill(s.stream, s.bytes[:])
		s.stream = nil
	}
	return s.bytes
}

// A Controller makes decisions one at a time on its own goroutine. Each sees all earlier proposals, without waiting for
// them to commit. A method returns once its records are committed and published. Methods may be called concurrently.
//
// After an error that is not an *Error, or whose Kind is OutcomeUnknown, the request may or may not have been committed.
type Controller struct {
	opts     Options
	events   chan func() // queued decisions
	sessions *sessions   // this and the next three fields belong to the goroutine
	tasks    []*periodicTask
	unfenced bool // a decision has unfenced a broker since the last upkeep
	unclean  bool // a decision has changed unclean.leader.election.enable, so elections may be due
	tokens   tokenIndex

	settled position // where upkeep last found nothing to do; belongs to the goroutine

	survey *logSurvey // belongs to the goroutine; see surveyAt
	probes probeSweep // belongs to the goroutine

	failoverTimes FailoverTimes

	stop  context.Context // canceled by Close
	close context.CancelFunc
	ended chan struct{} // closed when the goroutine has exited
}

// New starts a Controller, which runs until Close.
func New(o Options) *Controller {
	if o.Rules.TopicDefaults == nil {
		o.Rules.TopicDefaults = func() (int32, int16) { return 1, 1 }
	}
	if o.Rules.ValidateConfigs == nil {
		o.Rules.ValidateConfigs = func(metadata.ConfigResource, map[string]string) error { return nil }
	}
	if o.Rules.ListConfig == nil {
		o.Rules.ListConfig = func(metadata.ConfigResource, string) (string, bool) { return "", false }
	}
	if o.Rules.Topics == nil {
		o.Rules.Topics = func(*metadata.Image) func(string) TopicRules {
			return func(string) TopicRules { return TopicRules{MinISR: 1} }
		}
	}
	if o.Random == nil {
		o.Random = random.Host("decisions")
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Leads == nil {
		o.Leads = func() bool { return true }
	}
	c := &Controller{
		opts:     o,
		events:   make(chan func()),
		ended:    make(chan struct{}),
		sessions: newSessions(o.SessionTimeout),
	}
	c.tasks = c.opts.periodicTasks()
	c.stop, c.close = context.WithCancel(context.Background())
	go c.run()
	return c
}

// run makes the queued decisions in order. In a multi-node cluster it also runs the periodic tasks.
func (c *Controller) run() {
	defer close(c.ended)
	var tick, sweep <-chan time.Time
	if t := &c.opts.Rules.Tokens; t.enabled() {
		sweep = time.Tick(t.SweepInterval)
	}
	if c.sessions != nil {
		ticker := time.NewTicker(c.opts.SessionTimeout / checksPerSession)
		defer ticker.Stop()
		tick = ticker.C
	}
	for {
		select {
		case event := <-c.events:
			event()
			if c.unfenced {
				c.unfenced = false
				c.upkeep()
			}
			if c.unclean {
				c.unclean = false
				c.electBestLogs()
			}
		case <-tick:
			c.runPeriodicTasks()
		case <-c.opts.Liveness.Alarms():
			c.fenceFailed()
		case <-sweep:
			c.sweepTokens()
		case <-c.stop.Done():
			return
		}
	}
}

// Close rejects further requests. Requests that were already decided still complete when their records commit.
func (c *Controller) Close() {
	c.close()
	<-c.ended
}

// newContext collects the inputs of the next decision.
func (c *Controller) newContext(t quorum.Tail) decisionContext {
	rules := c.opts.Rules
	// The sessions of an earlier epoch are stale until enterEpoch resets them.
	if c.sessions != nil && c.sessions.epoch == t.Epoch {
		rules.impaired = c.sessions.unwritable()
	}
	return decisionContext{
		Rules:      rules,
		now:        c.opts.Now(),
		nextOffset: t.NextOffset,
		epoch:      t.Epoch,
		random:     &seed{stream: c.opts.Random},
		sessions:   c.sessions,
		holds:      c.opts.Holds,
	}
}

// trustsClock reports whether a decision may delete something because its time has come.
func (g *decisionContext) trustsClock() bool { return !g.holds.Stops(hold.TrustClock, hold.AnyTopic) }

// A decision computes records and a response from an image. It must not modify anything, including its request, because
// it runs again if the image turns out to be stale.
type decision[A any] func(*metadata.Image, decisionContext) ([]metadata.Record, A, error)

// A proposal is a decision whose records were proposed. Its response is valid only after wait has succeeded.
type proposal[A any] struct {
	response  A
	rejection error
	changes   bool        // it has records
	entry     audit.Entry // what its records do for a client
	wait      func(context.Context) error
	err       error // the records could not be proposed
}

// decide queues a decision and returns its response once its records are committed. With validateOnly the records are
// discarded.
func (c *Controller) decide[A any](ctx context.Context, validateOnly bool, d decision[A]) (response A, err error) {
	proposed := make(chan proposal[A], 1)
	select {
	case c.events <- func() { proposed <- propose(ctx, c, validateOnly, d) }:
	case <-ctx.Done():
		return response, ctx.Err()
	case <-c.stop.Done():
		return response, notController(quorum.ErrClosed)
	}
	v := <-proposed
	if err := v.err; err != nil {
		return response, notController(err)
	}
	// A rejection waits too, because it may depend on proposals that never commit.
	err = v.wait(ctx)
	c.logChanges(ctx, &v.entry, err)
	switch {
	case v.changes && errors.Is(err, quorum.ErrOutcomeUnknown):
		return response, reject(OutcomeUnknown, "%v", err)
	case err != nil:
		return response, notController(err)
	}
	return v.response, v.rejection
}

// propose makes a decision on the newest metadata and proposes its records. A rejection also depends on that metadata,
// so it too is valid only after the metadata has committed. propose runs on the Controller's goroutine.
func propose[A any](ctx context.Context, c *Controller, validateOnly bool, d decision[A]) (v proposal[A]) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.stop, cancel)()
	account, _ := ctx.Value(accountKey{}).(*quota.Account)
	for {
		if v.err = ctx.Err(); v.err != nil {
			return v
		}
		var records []metadata.Record
		tail := c.opts.Quorum.Tail()
		g := c.newContext(tail)
		g.bySuperUser = RequesterOf(ctx).SuperUser
		if account != nil {
			g.mutations = &allowance{tokens: account.Mutations()}
		}
		records, v.response, v.rejection = d(tail.Image, g)
		if validateOnly || v.rejection != nil {
			records = nil
		}
		if invariant.Enabled() {
			invariant.Assert(checkRemovedTopics(tail.Image, records))
		}
		v.changes = len(records) > 0
		v.entry = describeDecision(tail.Image, records, RequesterOf(ctx).Author, g.now)
		v.wait, v.err = c.opts.Quorum.Propose(ctx, tail, appendEntry(records, &v.entry))
		if errors.Is(v.err, quorum.ErrStale) {
			continue // the records may be wrong for the newer metadata
		}
		if v.err != nil {
			return v
		}
		// run reacts to these flags, so that upkeep and elections do not wait for the next tick.
		c.unfenced = c.unfenced || unfences(records)
		c.unclean = c.unclean || changesUncleanElection(records)
		// The charge is made only now, so that a decision that runs again is not charged twice.
		if account != nil && v.rejection == nil {
			account.Mutated(g.mutations.used, g.mutations.exceeded)
		}
		return v
	}
}

// notController converts errors that mean that this node is not the active controller to NOT_CONTROLLER.
func notController(err error) error {
	if errors.Is(err, quorum.ErrNotLeader) || errors.Is(err, quorum.ErrClosed) {
		return reject(NotController, "%v", err)
	}
	return err
}

// change is like decide, for decisions without a response.
func (c *Controller) change(ctx context.Context, d func(*metadata.Image) ([]metadata.Record, error)) error {
	_, err := c.decide(ctx, false, func(img *metadata.Image, _ decisionContext) ([]metadata.Record, struct{}, error) {
		records, err := d(img)
		return records, struct{}{}, err
	})
	return err
}

// recordsMax limits the records of one request, as Kafka does (MAX_PARTITIONS_PER_BATCH, MAX_RECORDS_PER_USER_OP).
const recordsMax = 10000

func tooMany() error {
	return reject(PolicyViolation,
		"one request would write more than %d metadata records; split it into smaller requests", recordsMax)
}
