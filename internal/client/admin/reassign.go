package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A ReassignmentPlan lists the moves that Reassign carries out.
type ReassignmentPlan struct {
	Moves     []Move           `json:"moves"`
	Changes   []BrokerChange   `json:"brokers,omitempty"`
	Warnings  []string         `json:"warnings,omitempty"`
	Throttles []ThrottleChange `json:"throttles,omitempty"` // set by PlanReassignThrottle
	Running   int              `json:"running,omitempty"`   // the moves that had started before

	leaving []int32  // the brokers that Reassign marks as drained
	brokers []int32  // the online brokers, of which Reassign throttles those that take part
	topics  []string // if not nil, Reassign waits only for these topics, and elects no leaders in others

	// The running moves whose targets the plan does not change. It lists and awaits the continued ones, and ignores the others.
	continued, unrelated map[topic.Partition]bool
}

// awaits reports whether Reassign waits for the reassignment of a partition.
func (plan *ReassignmentPlan) awaits(p topic.Partition) bool {
	_, named := slices.BinarySearch(plan.topics, p.Topic)
	return (named || plan.topics == nil) && !plan.unrelated[p]
}

// setMoves lists the planned moves, and those running ones that the plan needs. A repeated command thus waits for the moves of
// an interrupted one.
func (plan *ReassignmentPlan) setMoves(planned []Move, running runningMoves, needs func(Move) bool) {
	plan.Moves = append([]Move{}, running.replacedBy(planned)...)
	plan.continued, plan.unrelated = map[topic.Partition]bool{}, map[topic.Partition]bool{}
	kept := maps.Clone(running)
	for _, m := range planned {
		delete(kept, m.Partition)
	}
	for _, m := range kept.sorted() {
		if needs(m) {
			plan.Moves, plan.continued[m.Partition] = append(plan.Moves, m), true
		} else {
			plan.unrelated[m.Partition] = true
		}
	}
	slices.SortStableFunc(plan.Moves, func(a, b Move) int { return a.Partition.Compare(b.Partition) })
	plan.Running = len(plan.continued)
}

// PlanDrain plans to move all replicas off the given brokers, which may be down.
func (c *Client) PlanDrain(ctx context.Context, brokers ...int32) (*ReassignmentPlan, error) {
	drains := func(m Move) bool {
		return slices.ContainsFunc(brokers, func(id int32) bool { return slices.Contains(m.From, id) })
	}
	var warnings []string
	plan, err := c.plan(ctx, drains, func(s *clusterState) (moves []Move, err error) {
		mayShrink := c.automaticTopics(ctx, s)
		moves, warnings, err = s.withLastResort(brokers, func() ([]Move, error) { return planDrain(s, brokers, mayShrink...) })
		return moves, err
	})
	if err == nil {
		plan.leaving, plan.Warnings = brokers, append(plan.Warnings, warnings...)
	}
	return plan, err
}

// PlanRebalance plans to give all brokers about the same replicas, bytes and preferred leaders.
func (c *Client) PlanRebalance(ctx context.Context) (*ReassignmentPlan, error) {
	var warnings []string
	plan, err := c.plan(ctx, func(Move) bool { return true }, func(s *clusterState) ([]Move, error) {
		warnings = slices.Concat(s.refillRestarted(), s.fullBrokers(), s.hiddenWarnings())
		return planRebalance(s)
	})
	if err == nil {
		plan.Warnings = append(plan.Warnings, warnings...)
	}
	return plan, err
}

// plan calls compute for the cluster as it will be after the running moves. needs selects the running moves that are part
// of the plan.
func (c *Client) plan(ctx context.Context, needs func(Move) bool, compute func(*clusterState) ([]Move, error)) (*ReassignmentPlan, error) {
	s, err := c.planningState(ctx)
	if err != nil {
		return nil, err
	}
	plan := &ReassignmentPlan{brokers: s.brokerIDs()}
	if s.storage, err = c.listDirs(ctx, plan.brokers, nil); err != nil {
		plan.Warnings = []string{"the plan lacks some sizes and free space: " + strings.ReplaceAll(ErrorText(err), "\n", "; ")}
	}
	s.quorum, s.quorumErr = c.describeQuorum(ctx)
	moves, err := compute(s.afterMoves())
	if err != nil {
		return nil, err
	}
	plan.setMoves(moves, s.running, needs)
	plan.Changes = s.beforeMoves().brokerChanges(plan.Moves)
	return plan, nil
}

// planningState returns all partitions except those of probes, the running moves, the online brokers, and which of those are cordoned or drained.
func (c *Client) planningState(ctx context.Context) (*clusterState, error) {
	running, err := reassignmentsFrom(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	drained, err := drainedBrokers(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	s, err := c.loadMetadata(ctx)
	if err == nil {
		s.running, s.drained = running, drained
		s.dropProbeTopics(ctx, c.kafka)
		l, _ := c.listDirs(ctx, s.brokerIDs(), []topic.Partition{}) // if this fails, the controller rejects a cordoned broker
		s.cordoned = l.cordonedBrokers()
	}
	return s, err
}

// ReassignOptions control how Reassign carries out a plan.
type ReassignOptions struct {
	// Throttle limits the bytes per second that each broker sends and fetches for the moves. With 0, existing throttles
	// stay unchanged.
	Throttle uint64

	Notice           func(line string)      // optional; says which throttles are set and restored
	Progress         func(ReassignProgress) // optional
	ProgressInterval time.Duration          // 0 for five seconds

	tracked bool // the cluster will end the throttle that withThrottle has set
}

// ReassignProgress is reported periodically while replicas are being moved.
type ReassignProgress struct {
	Elapsed   time.Duration
	Remaining int   // partitions
	Bytes     int64 // still to be copied; 0 if the brokers do not report sizes
}

// resourcesPerRequest limits the partitions or topics that one request changes, because a controller writes at most
// 10,000 records per operation.
const resourcesPerRequest = 1000

// Reassign starts the moves of a plan, waits for them, elects the preferred leaders and restores the throttles that it has
// changed. If it fails or ctx ends, the moves that it started keep running, and AwaitReassignments waits for them.
func (c *Client) Reassign(ctx context.Context, plan *ReassignmentPlan, o ReassignOptions) error {
	if err := c.MarkDrained(ctx, plan, o); err != nil {
		return err
	}
	return c.withThrottle(ctx, c.reassignmentWork(plan.brokers, plan.Moves, o.Throttle), o, func() error { return c.reassign(ctx, plan, o) })
}

// PlanReassignThrottle sets plan.Throttles to the configs that Reassign would change for a rate.
func (c *Client) PlanReassignThrottle(ctx context.Context, plan *ReassignmentPlan, rate uint64) (err error) {
	plan.Throttles, err = c.planThrottle(ctx, c.reassignmentWork(plan.brokers, plan.Moves, rate))
	return err
}

func (c *Client) reassign(ctx context.Context, plan *ReassignmentPlan, o ReassignOptions) error {
	starting := slices.DeleteFunc(slices.Clone(plan.Moves), func(m Move) bool { return plan.continued[m.Partition] })
	for chunk := range slices.Chunk(starting, resourcesPerRequest) {
		var req kadm.AlterPartitionAssignmentsReq
		for _, m := range chunk {
			req.Assign(m.Partition.Topic, m.Partition.Partition, m.To)
		}
		responses, err := c.adm().AlterPartitionAssignments(ctx, req)
		if err != nil {
			return err
		}
		for _, r := range responses.Sorted() {
			if r.Err != nil {
				return topicError(r.Topic, r.Err, r.ErrMessage)
			}
		}
	}
	if err := c.awaitReassignments(ctx, plan.awaits, o); err != nil {
		return err
	}
	c.awaitMoves(ctx, plan.Moves)
	if err := c.checkMoved(ctx, plan); err != nil {
		return err
	}
	return c.electAfterMoves(ctx, plan)
}

// checkMoved fails if a move has ended without its result, because someone has cancelled or replaced it. A script may remove a
// broker as soon as its drain succeeds.
func (c *Client) checkMoved(ctx context.Context, plan *ReassignmentPlan) error {
	if len(plan.Moves) == 0 {
		return nil
	}
	s, err := c.selectPartitions(ctx, nil)
	if err != nil {
		return fmt.Errorf("check the result of the moves: %w", err)
	}
	targets := map[topic.Partition][]int32{}
	for _, m := range plan.Moves {
		targets[m.Partition] = m.To
	}
	var missed []topic.Partition
	for _, p := range s.partitions {
		target, planned := targets[partitionID(p)]
		done := slices.Equal(slices.Sorted(slices.Values(p.Replicas)), slices.Sorted(slices.Values(target)))
		if len(plan.leaving) > 0 { // any other broker will do
			done = !slices.ContainsFunc(plan.leaving, func(id int32) bool { return slices.Contains(p.Replicas, id) })
		}
		if planned && !done {
			missed = append(missed, partitionID(p))
		}
	}
	if len(missed) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d moves were cancelled or replaced, such as that of %v; repeat the command to plan them again", len(missed), len(plan.Moves), missed[0])
}

// awaitMoves waits until the brokers list the new replicas of completed moves.
func (c *Client) awaitMoves(ctx context.Context, moves []Move) {
	var names []string
	targets := map[topic.Partition]Move{}
	for _, m := range moves {
		names, targets[m.Partition] = append(names, m.Partition.Topic), m
	}
	c.awaitMetadata(ctx, names, func(s *clusterState) bool {
		return !slices.ContainsFunc(s.partitions, func(p kadm.PartitionDetail) bool {
			m, moved := targets[partitionID(p)]
			return moved && (!slices.Equal(p.Replicas, m.To) || slices.ContainsFunc(m.Added(), func(id int32) bool { return !slices.Contains(p.ISR, id) }))
		})
	})
}

// electAfterMoves elects the preferred leaders that are available.
func (c *Client) electAfterMoves(ctx context.Context, plan *ReassignmentPlan) error {
	var selected []Selection
	for _, m := range plan.Moves {
		if plan.topics != nil && m.From[0] != m.To[0] {
			selected = append(selected, Selection{m.Partition.Topic, []int32{m.Partition.Partition}})
		}
	}
	if plan.topics != nil && selected == nil {
		return nil
	}
	elections, err := c.PlanElections(ctx, false, selected...)
	if elections == nil {
		return err
	}
	if err := c.ElectLeaders(ctx, elections); !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
		return err
	}
	return nil
}

// AwaitReassignments waits for all running reassignments, and elects the preferred leaders. It does not use o.Throttle.
func (c *Client) AwaitReassignments(ctx context.Context, o ReassignOptions) error {
	if err := c.awaitReassignments(ctx, func(topic.Partition) bool { return true }, o); err != nil {
		return err
	}
	_, err := c.adm().ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
	return err
}

// FinishReassignments calls AwaitReassignments, and then removes the replication throttles of all topics and online brokers,
// including those that an operator has set.
func (c *Client) FinishReassignments(ctx context.Context, o ReassignOptions) error {
	if err := c.AwaitReassignments(ctx, o); err != nil {
		return err
	}
	s, err := c.selectPartitions(ctx, nil)
	if err != nil {
		return err
	}
	var all []ThrottleChange
	for _, id := range s.brokerIDs() {
		all = append(all, rateChanges(id, 0, leaderRateKey, followerRateKey)...)
	}
	for _, r := range topicResources(s.topicNames()) {
		all = append(all, ThrottleChange{Resource: r, Key: leaderReplicasKey}, ThrottleChange{Resource: r, Key: followerReplicasKey})
	}
	edits := map[ConfigResource][]ConfigEdit{}
	for _, t := range all {
		edits[t.Resource] = append(edits[t.Resource], ConfigEdit{Key: t.Key, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	if _, err := c.editThrottles(ctx, throttleEdits{changes: all, edits: edits}); err != nil {
		return fmt.Errorf("remove the throttles: %w", err)
	}
	return nil
}

// PreviewFinishReassignments returns the throttles that FinishReassignments would remove.
func (c *Client) PreviewFinishReassignments(ctx context.Context) (list []Change, _ error) {
	resources, err := c.ListConfigs(ctx, BrokerConfigs, TopicConfigs)
	for _, r := range resources {
		for _, config := range r.Configs {
			if strings.Contains(config.Key, ".replication.throttled.") {
				list = append(list, Change{Resource: r.Resource.String() + " " + config.Key, Old: config.Value})
			}
		}
	}
	return list, err
}

const (
	reassignPollInterval     = 250 * time.Millisecond
	reassignProgressInterval = 5 * time.Second
)

// poll calls check until no partition remains, and reports its results to o.Progress. The argument of check says whether the
// result will be reported.
func poll(ctx context.Context, o ReassignOptions, check func(reported bool) (ReassignProgress, error)) error {
	began := time.Now()
	for next, answered := began, began; ; {
		reported := o.Progress != nil && !time.Now().Before(next)
		progress, err := check(reported)
		switch {
		case err == nil && progress.Remaining == 0:
			return nil
		case err == nil:
			answered = time.Now()
		case !isTransient(err) || ctx.Err() != nil || time.Since(answered) > pollOutageMax:
			return err
		}
		if reported && err == nil {
			progress.Elapsed, next = time.Since(began), time.Now().Add(cmp.Or(o.ProgressInterval, reassignProgressInterval))
			o.Progress(progress)
		}
		if err := backoff.Sleep(ctx, reassignPollInterval); err != nil {
			return err
		}
	}
}

// pollOutageMax is how long poll goes on without an answer. Moves can take hours, and must outlast the failover of a broker
// or controller, because their throttles would otherwise stay.
const pollOutageMax = time.Minute

// isTransient reports whether a failover can cause the error of a query.
func isTransient(err error) bool {
	return Unanswered(err) && !unauthorized(err) || errors.Is(err, kerr.NotController) || kgo.IsRetryableBrokerErr(err)
}

// awaitReassignments polls until no reassignment of an awaited partition is running. It names each offline broker that keeps one
// from completing, because the wait has no limit.
func (c *Client) awaitReassignments(ctx context.Context, awaited func(topic.Partition) bool, o ReassignOptions) error {
	named := map[int32]bool{}
	return poll(ctx, o, func(reported bool) (ReassignProgress, error) {
		running, err := reassignmentsFrom(ctx, c.kafka)
		maps.DeleteFunc(running, func(p topic.Partition, _ reassignment) bool { return !awaited(p) })
		progress := ReassignProgress{Remaining: len(running)}
		if !reported || len(running) == 0 {
			return progress, err
		}
		online, unknown := c.onlineBrokers(ctx)
		progress.Bytes = c.bytesToCopy(ctx, running, online)
		for _, m := range running.sorted() {
			for _, id := range m.Added() {
				if unknown == nil && !slices.Contains(online, id) && !named[id] {
					named[id] = true
					o.notice(fmt.Sprintf("the moves to broker %d wait, because it is offline; if it will not return, run `gregor cluster drain %[1]d --execute`", id))
				}
			}
		}
		return progress, err
	})
}

// bytesToCopy estimates how much the adding replicas still lack. It ignores brokers that do not report their sizes.
func (c *Client) bytesToCopy(ctx context.Context, running runningMoves, online []int32) (n int64) {
	l, _ := c.listDirs(ctx, online, slices.Collect(maps.Keys(running)))
	for p, size := range l.partitionSizes() {
		n += size * int64(len(running[p].AddingReplicas))
	}
	for _, r := range l.replicas {
		if !r.Future && slices.Contains(running[r.Partition].AddingReplicas, r.Broker) {
			n -= r.Size
		}
	}
	return n
}

// reassignmentWork returns the configs that limit the moves to a rate, or none for rate 0. Only the online brokers that hold or
// get a replica are throttled.
func (c *Client) reassignmentWork(online []int32, moves []Move, rate uint64) (w throttledWork) {
	if rate == 0 {
		return w
	}
	involved, lists := map[int32]bool{}, map[string]map[string][]string{} // the entries by topic and key
	for _, m := range moves {
		if lists[m.Partition.Topic] == nil {
			lists[m.Partition.Topic] = map[string][]string{}
		}
		entries := lists[m.Partition.Topic]
		for key, brokers := range map[string][]int32{leaderReplicasKey: m.From, followerReplicasKey: m.Added()} {
			for _, id := range brokers {
				involved[id], entries[key] = true, append(entries[key], fmt.Sprintf("%d:%d", m.Partition.Partition, id))
			}
		}
	}
	for _, id := range online {
		if involved[id] {
			w.wanted = append(w.wanted, rateChanges(id, rate, leaderRateKey, followerRateKey)...)
		}
	}
	for _, r := range topicResources(slices.Sorted(maps.Keys(lists))) {
		for _, key := range slices.Sorted(maps.Keys(lists[r.Name])) {
			w.wanted = append(w.wanted, ThrottleChange{Resource: r, Key: key, Value: strings.Join(lists[r.Name][key], ",")})
		}
	}
	w.running = func(ctx context.Context) (own bool, busy map[int32]bool, _ error) {
		running, err := reassignmentsFrom(ctx, c.kafka)
		if err != nil {
			return false, nil, err
		}
		own = slices.ContainsFunc(moves, func(m Move) bool { return running[m.Partition].Replicas != nil })
		throttled, unknown := throttledReplicas(ctx, c.kafka, running)
		busy = map[int32]bool{}
		for p, r := range running {
			listed := func(id int32) bool { return throttled[p.Topic][fmt.Sprintf("%d:%d", p.Partition, id)] }
			if unknown != nil || throttled[p.Topic]["*"] || slices.ContainsFunc(r.AddingReplicas, listed) {
				for _, id := range r.Replicas {
					busy[id] = true
				}
			}
		}
		return own, busy, nil
	}
	return w
}
