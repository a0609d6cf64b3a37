package disks

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/diskhealth"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// withdrawalTimeout limits one request to the controller.
const withdrawalTimeout = 5 * time.Second

// withdrawalRetry is the backoff after the controller has rejected a withdrawal that the heartbeats do not make up for. A
// broker whose metadata has stalled learns only from the response that it is no longer the leader, and heartbeats do not
// withdraw the replicas in healthy directories.
const withdrawalRetry = time.Second

// standaloneInterval is the time between two passes on a node that has no other broker to give its roles to.
const standaloneInterval = time.Second

// withdrawals removes the replicas that cannot write or are outpaced from leadership and from the ISR. It restores them
// when that ends or when their partition needs them (see controller.MayWithdraw). It compares the metadata with
// the state of the disks, so it also corrects the effects of a crash or a lost request. It never waits for a disk.
type withdrawals struct {
	opts WithdrawalOptions

	// sent has the requests whose effect is not in the metadata yet. They are not repeated.
	sent map[replicaID]sentAssignment
	// resigned has the partitions whose leadership the broker has given up since its disks were last healthy. It does not
	// request that again where the replica is needed in the ISR. Kafka's controllers grant every request, so equally slow
	// brokers would keep passing the leadership to each other.
	resigned map[replicaID]bool
	retryAt  time.Time // when rejected requests are repeated, or zero
	// The inputs of the last complete pass.
	image     *metadata.Image
	condition *diskCondition
	outpaced  *outpacedDirs
	offline   int
	failing   bool // the last request failed, which was logged
}

type replicaID struct {
	topicID   uuid.UUID
	partition int32
}

type sentAssignment struct {
	dir            uuid.UUID
	partitionEpoch int32
	rejected       bool
}

// A reassignedReplica is a replica that is to be withdrawn or restored.
type reassignedReplica struct {
	controller.DirectoryAssignment
	name  string
	state *metadata.Partition
}

// WithdrawalOptions configure StartWithdrawals.
type WithdrawalOptions struct {
	Watch      *Watch
	Logs       *logdir.Manager
	Replicas   *replica.Manager
	Quorum     *quorum.Quorum
	Settings   *settings.Settings
	Controller DirectoryController
	Peers      Peers
	Lifecycle  *lifecycle.Manager // nil on a standalone node
	Logger     *slog.Logger
}

// StartWithdrawals withdraws and restores this broker's replicas until shutdown.
func StartWithdrawals(o WithdrawalOptions, started *component.Stack) {
	started.Background("replica withdrawal", (&withdrawals{opts: o}).run)
	// gregor.disk.stall.timeout.ms=0 means that no delay of a disk causes a handover.
	if o.Lifecycle != nil && o.Watch.timeout > 0 {
		c := &comparer{watch: o.Watch, logs: o.Logs, image: o.Quorum.Image, peers: o.Peers, logger: o.Logger}
		started.Background("comparison of slow disks", c.run)
	}
}

func (w *withdrawals) run(ctx context.Context) {
	interval := diskhealth.Interval
	if w.opts.Lifecycle == nil {
		interval = standaloneInterval
	}
	for {
		w.pass(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(periodic.Delay(interval)):
		case <-w.opts.Watch.changed:
			if l := w.opts.Lifecycle; l != nil {
				l.Wake()
			}
		}
	}
}

// pass sends the assignments that are due.
func (w *withdrawals) pass(ctx context.Context) {
	img, condition, offline := w.opts.Quorum.Image(), w.opts.Watch.current.Load(), w.opts.Replicas.Offline()
	self := img.Broker(w.opts.Logs.NodeID())
	if !w.retryAt.IsZero() && time.Now().After(w.retryAt) {
		w.forgetRejected()
	}
	outpaced := w.opts.Watch.outpaced.Load()
	disksChanged := condition != w.condition || outpaced != w.outpaced
	unchanged := img == w.image && !disksChanged && len(offline)+w.offline == 0
	if self == nil || unchanged {
		return
	}
	if disksChanged {
		w.forgetRejected()
	}
	w.image, w.outpaced = nil, outpaced
	for batch := range slices.Chunk(w.due(img, self, condition, offline), assignmentsMax) {
		if err := w.send(ctx, self, batch); err != nil {
			if ctx.Err() == nil && !w.failing {
				w.opts.Logger.Warn("cannot tell the controller which replicas can write; retrying", "replicas", len(batch), "err", err)
			}
			w.failing = true
			return
		}
	}
	w.image, w.condition, w.offline, w.failing = img, condition, len(offline), false
}

// forgetRejected makes the next pass repeat the requests that the controller has rejected.
func (w *withdrawals) forgetRejected() {
	maps.DeleteFunc(w.sent, func(_ replicaID, s sentAssignment) bool { return s.rejected })
	w.image, w.retryAt = nil, time.Time{}
}

// due returns the replicas whose directory in the metadata has to change, leaders first.
func (w *withdrawals) due(img *metadata.Image, self *metadata.Broker, condition *diskCondition, offline map[topic.Partition]error) []reassignedReplica {
	var leaders, followers []reassignedReplica
	healthy := !condition.unwritable && len(condition.problems)+len(w.outpaced.pairs)+len(offline)+len(w.sent) == 0
	disksWork := !condition.unwritable && len(condition.problems) == 0
	if w.resigned == nil || len(w.resigned) > 0 && disksWork {
		w.resigned = map[replicaID]bool{}
	}
	if healthy && img.ReplicaCounts(self.ID).Lost == 0 {
		return nil
	}
	sent := map[replicaID]sentAssignment{}
	minISR := controller.MinISRs(img, new(w.opts.Settings.Rules()))
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			known, hosted := p.Directory(self.ID)
			if !hosted || healthy && known != uuid.Lost {
				continue
			}
			name, id := topic.Partition{Topic: t.Name, Partition: int32(n)}, replicaID{t.ID, int32(n)}
			if (known == uuid.Lost || condition.stalled) && p.Leader != self.ID {
				w.opts.Replicas.Resign(name, t.ID, p.LeaderEpoch)
			}
			actual, _ := w.opts.Logs.DirectoryID(name)
			last := w.sent[id]
			state := replicaCondition{
				failed: offline[name] != nil, blocked: condition.blocks(actual), leads: p.Leader == self.ID, resigned: w.resigned[id],
				frozen: condition.frozen != nil, missedRole: condition.missedRole(self.ID, id, p),
			}
			// A reassignment would not complete while the replica that it adds is withdrawn.
			state.outpaced = w.outpaced.byISR(actual, p, minISR(t.Name)) && syncsBeforeCommit(w.opts.Logs, name) &&
				!slices.Contains(p.AddingReplicas, self.ID)
			needed, unfit := state.replacements(minISR(t.Name))
			withdraw := unfit && controller.MayWithdraw(img, p, self.ID, needed)
			dir, change := wantedDirectory(self, p, actual, last.dir, withdraw)
			r := reassignedReplica{controller.DirectoryAssignment{TopicID: t.ID, Partition: int32(n), Directory: dir}, t.Name, p}
			if withdraw {
				r.Cause = state.cause(condition)
				// A leader that has reported its sync times runs gregor, which keeps a withdrawn replica out of the ISR.
				leaderReports := state.leads || w.outpaced.byReplica(actual, p, p.Leader)
				w.opts.Replicas.FetchWhileWithdrawn(name, state.onlyOutpaced() && leaderReports)
			}
			switch {
			case !change:
			case last.dir == dir && last.partitionEpoch == p.PartitionEpoch:
				sent[id] = last
			case p.Leader == self.ID:
				leaders = append(leaders, r)
			default:
				followers = append(followers, r)
			}
		}
	}
	w.sent = sent
	return append(leaders, followers...)
}

// A replicaCondition has the facts that decide whether a replica is withdrawn.
type replicaCondition struct {
	failed     bool // it has no usable log
	blocked    bool // see diskCondition.blocks
	leads      bool
	resigned   bool // see withdrawals.resigned
	frozen     bool // see diskCondition.frozen
	missedRole bool // see diskCondition.missedRole
	outpaced   bool // see outpacedDirs.byISR
}

// onlyOutpaced reports whether nothing but the speed of its disk is wrong with the replica.
func (r replicaCondition) onlyOutpaced() bool {
	return r.outpaced && !r.failed && !r.blocked && !r.frozen
}

// cause returns the reason that the controller gets for the withdrawal of the replica.
func (r replicaCondition) cause(disks *diskCondition) controller.WithdrawalCause {
	switch {
	case r.failed:
		return controller.ReplicaOffline
	case r.onlyOutpaced(): // as for a stalled disk, the controller checks min.insync.replicas
		return controller.DiskUnwritable
	}
	return disks.cause()
}

// replacements reports whether the replica should give up its role, and how many other in-sync replicas that requires.
// With fewer than minISR of them, the controller transfers only the leadership, unless the replica has failed.
func (r replicaCondition) replacements(minISR int) (needed int, unfit bool) {
	switch {
	case r.failed, r.leads && r.missedRole, r.leads && r.blocked && !r.resigned:
		return 1, true
	case r.blocked, r.missedRole, r.outpaced:
		return minISR, true
	case r.leads && r.frozen:
		// The leader learns of no ISR changes by the controller, but it could not follow a successor either.
		return minISR, true
	}
	return 0, false
}

// wantedDirectory returns the directory to which a replica of this broker is to be assigned, and whether a request is needed.
// actual is the directory of its log, or zero if it has none. lastSent is the directory of the previous request, or zero.
func wantedDirectory(self *metadata.Broker, p *metadata.Partition, actual, lastSent uuid.UUID, withdraw bool) (dir uuid.UUID, change bool) {
	known, _ := p.Directory(self.ID)
	if withdraw {
		// Kafka's controller lets a withdrawn replica join the ISR if its leader requests that.
		return uuid.Lost, self.Serves(known) || known == uuid.Lost && slices.Contains(p.ISR, self.ID)
	}
	// Kafka's controller elects by the directory that a replica had before a request, so an election takes a second request.
	elect := p.Leader == metadata.NoLeader && lastSent == actual
	return actual, !actual.IsZero() && (known == uuid.Lost || elect)
}

// send sends one request and records what the controller has accepted.
func (w *withdrawals) send(ctx context.Context, self *metadata.Broker, batch []reassignedReplica) error {
	ctx, cancel := context.WithTimeout(ctx, withdrawalTimeout)
	defer cancel()
	list := make([]controller.DirectoryAssignment, len(batch))
	for i, r := range batch {
		list[i] = r.DirectoryAssignment
	}
	rejected, err := w.opts.Controller.AssignDirectories(ctx, self.ID, self.Epoch, list)
	if err != nil {
		return err
	}
	condition := w.opts.Watch.current.Load()
	retry := condition.metadataStalled || condition.frozen != nil && !condition.unwritable
	withdrawn, restored := 0, 0
	for i, r := range batch {
		id := replicaID{r.TopicID, r.Partition}
		w.sent[id] = sentAssignment{r.Directory, r.state.PartitionEpoch, rejected[i] != nil}
		switch {
		case rejected[i] != nil && retry:
			w.retryAt = time.Now().Add(withdrawalRetry)
		case rejected[i] != nil: // the metadata has changed, and a later pass decides again
		case r.Directory == uuid.Lost:
			withdrawn++
			w.resigned[id] = w.resigned[id] || r.state.Leader == self.ID
			w.opts.Replicas.Resign(topic.Partition{Topic: r.name, Partition: r.Partition}, r.TopicID, r.state.LeaderEpoch)
		default:
			restored++
		}
	}
	if withdrawn > 0 {
		w.opts.Logger.Warn("replicas that cannot write, or only slowly, have given up leadership and left the ISR, unless min.insync.replicas requires them in it", "replicas", withdrawn)
	}
	if restored > 0 {
		w.opts.Logger.Info("replicas are online again", "replicas", restored)
	}
	return nil
}
