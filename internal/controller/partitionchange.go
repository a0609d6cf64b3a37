package controller

import (
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// TopicRules are the effective settings of a topic that partition changes depend on.
type TopicRules struct {
	MinISR  int  // min.insync.replicas
	Unclean bool // unclean.leader.election.enable
}

// An election is the rule for choosing the leader of a partition that changes.
type election int8

const (
	// electOnline keeps the current leader if it may still lead. Otherwise it elects the first replica that may lead
	// and is in the ISR or, if the ISR is empty, in the ELR.
	electOnline election = iota
	// electPreferred is like electOnline, but the preferred replica takes precedence over the current leader.
	electPreferred
	// electUnclean is like electOnline, but falls back to any active replica. Records that it lacks are lost.
	electUnclean
)

// defaultElection returns the election to use when a partition loses its leader.
func (r TopicRules) defaultElection() election {
	if r.Unclean {
		return electUnclean
	}
	return electOnline
}

// partitionChanges builds the partition changes of one decision.
type partitionChanges struct {
	img   *metadata.Image
	rules func(topic string) TopicRules
	after *metadata.Broker // if not nil, overrides that broker's registration in img

	impaired []int32 // see Rules.impaired

	elr           bool // KIP-966 is enabled
	epochByShrink bool // an ISR shrink bumps the leader epoch, so that brokers notice it (KAFKA-15021)
}

func newPartitionChanges(img *metadata.Image, rules *Rules, after *metadata.Broker) *partitionChanges {
	return &partitionChanges{
		img:           img,
		rules:         rules.Topics(img),
		after:         after,
		impaired:      rules.impaired,
		elr:           img.Feature(metadata.ELRVersion) > 0,
		epochByShrink: metadata.ShrinkBumpsLeaderEpoch(img.Feature(metadata.MetadataVersion)),
	}
}

func (s *partitionChanges) broker(id int32) *metadata.Broker {
	if s.after != nil && s.after.ID == id {
		return s.after
	}
	return s.img.Broker(id)
}

// of starts a change to a partition. Unless the caller modifies it, the change only reconsiders the leader.
func (s *partitionChanges) of(t *metadata.Topic, p *metadata.Partition) *partitionChange {
	rules := s.rules(t.Name)
	return &partitionChange{
		set:       s,
		topic:     t,
		before:    p,
		rules:     rules,
		election:  rules.defaultElection(),
		recovery:  p.RecoveryState,
		lastKnown: p.LastKnownELR,
		first:     p.Leader,
		lost:      metadata.NoLeader,
		best:      metadata.NoLeader,
		isr:       p.ISR,
		replicas:  p.Replicas,
		adding:    p.AddingReplicas,
		removing:  p.RemovingReplicas,
	}
}

// A partitionChange is the target state of a partition. It is the only place that derives the resulting leader, ISR and
// ELR. (Kafka class PartitionChangeBuilder.)
//
// Invariant: the resulting leader is in the ISR, and the ISR and the ELR are separate sets of replicas, provided that
// this was so before the change. See checkRoles.
type partitionChange struct {
	set    *partitionChanges
	topic  *metadata.Topic
	before *metadata.Partition
	rules  TopicRules

	election  election
	newEpoch  bool              // bump the leader epoch even if the leader stays
	first     int32             // the first candidate for leader; initially the current leader
	best      int32             // the winner of a comparison of the logs, or NoLeader
	compared  *bestlog.Decision // the details of that comparison, or nil
	isr       []int32
	lost      int32 // a broker that restarted after an unclean shutdown (KIP-966), or NoLeader
	recovery  int8
	lastKnown []int32 // see lastKnownLeader

	givesUpLogs bool // the change gives up every log that has all committed records

	replicas, adding, removing []int32
	moved                      *uuid.UUID // the new directory of the replica on broker movedOn, or nil
	movedOn                    int32
}

// without removes a broker from the target ISR.
func (c *partitionChange) without(broker int32) *partitionChange {
	c.isr = exclude(c.isr, []int32{broker})
	return c
}

// record returns the record of the change, or nil if nothing changes, and the partition after it.
func (c *partitionChange) record() (*metadata.PartitionChangeRecord, *metadata.Partition) {
	r := c.difference(c.outcome())
	if r == nil {
		return nil, c.before
	}
	after := c.before.Merge(r)
	if invariant.Enabled() && checkRoles(c.before) == nil {
		invariant.Assert(c.checkElection(after))
		invariant.Assert(c.checkELR(after))
		invariant.Assert(checkLeaderEpoch(c.before, after))
	}
	return r, after
}

// outcome returns the resulting partition, except for its epochs.
func (c *partitionChange) outcome() *metadata.Partition {
	// This comes before the election, because it may remove the current leader from the replicas.
	c.completeReassignment()
	after := &metadata.Partition{
		Replicas:         c.replicas,
		AddingReplicas:   c.adding,
		RemovingReplicas: c.removing,
		ISR:              c.isr,
		RecoveryState:    c.recovery,
	}
	after.ELR = c.eligible(after.ISR)
	leader, unclean := c.elect(after)
	after.Leader = leader
	switch {
	case unclean:
		// The leader may lack committed records, so the other logs may diverge from its log. None of them counts as
		// complete until it has caught up. RECOVERING tells the leader that its election was unclean (KIP-704).
		after.ISR = []int32{leader}
		after.ELR = nil
		after.RecoveryState = metadata.Recovering
	case slices.Contains(after.ELR, leader):
		// A leader must be in the ISR. The rest of the ELR stays eligible while the ISR is too small to commit.
		after.ISR = []int32{leader}
		after.ELR = exclude(after.ELR, []int32{leader})
	case !c.set.elr && len(after.ISR) == 0:
		// Without an ELR, an empty ISR would forget which replica has all committed records.
		c.keepLastISR(after)
	}
	if len(after.ISR) == 1 && after.ISR[0] == leader { // the election may have put the last adding replica into the ISR
		c.isr = after.ISR
		c.completeReassignment()
		after.Replicas = c.replicas
		after.AddingReplicas = c.adding
		after.RemovingReplicas = c.removing
		after.ELR = include(after.ELR, c.replicas)
	}
	if len(after.ISR) >= c.minISR() { // the leader now commits without the ELR's members
		after.ELR = nil
	}
	after.LastKnownELR = c.lastKnownLeader(after)
	after.Directories = c.directories()
	return after
}

// keepLastISR keeps the last member in the ISR of a cluster without ELR, because no other replica has all records. If
// that member restarts after an unclean shutdown, the state RECOVERING records that its log must be compared with the
// others. A controller that cannot do that still elects it. It leaves the ISR only if its log directory is gone.
func (c *partitionChange) keepLastISR(after *metadata.Partition) {
	after.ISR = include(c.before.ISR, c.replicas)
	hasLastMember := len(after.ISR) == 1
	hasNoOtherLog := len(c.replicas) == 1
	// The rest concerns only a comparison of logs. A broker that reports none, such as Kafka's, is elected without one.
	if !hasLastMember || hasNoOtherLog || !reportsLogs(c.set.broker(after.ISR[0])) {
		return
	}
	last := after.ISR[0]
	crashed := last == c.lost
	switch {
	case crashed && c.comparesLog(last) && !c.set.broker(last).Serves(c.directory(last)):
		// Its log is gone with the directory. The empty ISR lets the comparison choose among the other logs.
		after.ISR = nil
	case crashed:
		after.RecoveryState = metadata.Recovering
	case last == c.before.Leader: // it has led since the election that may have set RECOVERING
		after.RecoveryState = metadata.Recovered
	}
}

// minISR returns the effective min.insync.replicas. It is the lower of the values before and after the change, because
// brokers may act on either.
func (c *partitionChange) minISR() int {
	minISR := max(c.rules.MinISR, 1)
	return min(
		topic.RequiredISR(minISR, c.before.Replicas, c.before.AddingReplicas),
		topic.RequiredISR(minISR, c.replicas, c.adding),
	)
}

// eligible returns the ELR (KIP-966): the previous ISR and ELR members that are not in the new ISR. They have all
// committed records while the ISR is too small to commit more. With the feature disabled, only an ELR that is left over
// from before counts.
func (c *partitionChange) eligible(isr []int32) []int32 {
	// A leftover ELR matters only while the ISR is empty, because it then names the only complete replicas.
	if !c.set.elr && len(c.before.ISR) > 0 {
		return nil
	}
	had := slices.Concat(c.before.ISR, c.before.ELR)
	return slices.DeleteFunc(slices.Clone(c.replicas), func(id int32) bool {
		// A broker that has crashed may have lost committed records that it had not synced.
		return !slices.Contains(had, id) || slices.Contains(isr, id) || id == c.lost
	})
}

// lastKnownLeader returns the last leader of a partition whose ISR is empty. It is stored in LastKnownELR, as Kafka
// does.
func (c *partitionChange) lastKnownLeader(after *metadata.Partition) []int32 {
	switch {
	case !c.set.elr || after.Leader != metadata.NoLeader:
		// The field belongs to the ELR feature, and only the election of a leaderless partition reads it.
		return nil
	case len(after.ISR) == 0 && c.before.Leader != metadata.NoLeader:
		// This change takes the leader away. Later changes keep the value, because they no longer see who has led.
		return include([]int32{c.before.Leader}, c.replicas)
	}
	return c.lastKnown
}

// elect returns the new leader, or NoLeader. unclean means that the leader may lack committed records. Where Kafka
// would elect such a replica, the partition stays without a leader until the logs have been compared.
func (c *partitionChange) elect(after *metadata.Partition) (leader int32, unclean bool) {
	leader, unclean = c.electAsKafka(after)
	knownComplete := !unclean && !hasUnverifiedISR(c.before)
	elected := leader != metadata.NoLeader
	switch {
	case elected && knownComplete:
		return leader, unclean
	case elected && !c.comparesLog(leader):
		// There is no comparison to wait for, so waiting would only keep the partition offline.
		return leader, unclean
	case c.mayLead(c.best):
		// Even the best of the reported logs may lack committed records, so this election counts as unclean.
		return c.best, true
	}
	return metadata.NoLeader, false
}

// comparesLog reports whether the log of a replica can be compared with that of another one.
func (c *partitionChange) comparesLog(id int32) bool {
	return reportsLogs(c.set.broker(id)) &&
		slices.ContainsFunc(c.replicas, func(other int32) bool {
			return other != id && reportsLogs(c.set.broker(other))
		})
}

// electAsKafka is like elect, but compares no logs. Unlike Kafka, it chooses an impaired broker as the new leader only
// if no other clean election is possible.
func (c *partitionChange) electAsKafka(after *metadata.Partition) (leader int32, unclean bool) {
	clean := func(id int32) bool {
		// The ELR counts only if the ISR is empty, because it may lack what the ISR has accepted with acks=1.
		hasAllCommitted := slices.Contains(after.ISR, id) || len(after.ISR) == 0 && slices.Contains(after.ELR, id)
		return hasAllCommitted && c.mayLead(id)
	}
	healthy := func(id int32) bool { return clean(id) && !slices.Contains(c.set.impaired, id) }
	first := c.first
	if preferred := after.Replicas[0]; c.election == electPreferred && healthy(preferred) {
		first = preferred
	}
	// The first candidate wins even if it is impaired. A withdrawal decides when such a leader steps down.
	if clean(first) {
		return first, false
	}
	if i := slices.IndexFunc(after.Replicas, healthy); i >= 0 {
		return after.Replicas[i], false
	}
	if i := slices.IndexFunc(after.Replicas, clean); i >= 0 {
		return after.Replicas[i], false
	}
	noneEligible := c.set.elr && len(after.ISR) == 0 && len(after.ELR) == 0
	// No replica is known to be complete. The last leader had all records before it failed, so Kafka elects it even if
	// unclean elections are disabled (KIP-966).
	if last := c.lastKnown; noneEligible && len(last) == 1 && c.mayLead(last[0]) {
		return last[0], true
	}
	if i := slices.IndexFunc(after.Replicas, c.mayLead); c.election == electUnclean && i >= 0 {
		return after.Replicas[i], true
	}
	return metadata.NoLeader, false
}

// mayLead reports whether a broker is active and has a replica in an online directory.
func (c *partitionChange) mayLead(id int32) bool {
	b := c.set.broker(id)
	return b.Active() && slices.Contains(c.replicas, id) && b.Serves(c.directory(id))
}

// directory returns the directory of a broker's replica after the change.
func (c *partitionChange) directory(broker int32) uuid.UUID {
	if c.moved != nil && c.movedOn == broker {
		return *c.moved
	}
	if dir, ok := c.before.Directory(broker); ok {
		return dir
	}
	// The change adds this replica.
	if b := c.set.broker(broker); b != nil {
		return onlyDirectory(b)
	}
	return uuid.Unassigned
}

// directories returns the directories of all replicas, or nil if they are unchanged.
func (c *partitionChange) directories() []uuid.UUID {
	if c.moved == nil && slices.Equal(c.replicas, c.before.Replicas) {
		return nil
	}
	dirs := make([]uuid.UUID, len(c.replicas))
	for i, id := range c.replicas {
		dirs[i] = c.directory(id)
	}
	return dirs
}

// checkRoles returns an error unless the leader is in the ISR, and the ISR and the ELR are separate sets of replicas.
func checkRoles(p *metadata.Partition) error {
	strangers := exclude(slices.Concat(p.ISR, p.ELR), p.Replicas)
	overlap := len(exclude(p.ELR, p.ISR)) < len(p.ELR)
	leaderOutsideISR := p.Leader != metadata.NoLeader && !slices.Contains(p.ISR, p.Leader)
	if len(strangers) > 0 || overlap || leaderOutsideISR {
		return fmt.Errorf("a partition has the replicas %v, the leader %d, the ISR %v and the ELR %v",
			p.Replicas, p.Leader, p.ISR, p.ELR)
	}
	return nil
}

// checkElection returns an error unless a new leader is able to lead, and was known to have all committed records or is
// marked as RECOVERING. An unclean election that looks clean would let the followers truncate committed records.
func (c *partitionChange) checkElection(after *metadata.Partition) error {
	before := c.before
	if after.Leader == before.Leader || after.Leader == metadata.NoLeader {
		return nil
	}
	if !c.mayLead(after.Leader) {
		return fmt.Errorf("broker %d was elected, but is not active or has no online replica", after.Leader)
	}
	wasComplete := slices.Contains(before.ISR, after.Leader) || slices.Contains(before.ELR, after.Leader)
	// A leader's request can add a replica to the ISR, and so complete a reassignment that elects that replica.
	mayHaveCaughtUp := before.Leader != metadata.NoLeader && before.Reassigning() && !after.Reassigning()
	if wasComplete || mayHaveCaughtUp || recovering(after) {
		return nil
	}
	return fmt.Errorf("broker %d was elected cleanly from outside the ISR %v and the ELR %v",
		after.Leader, before.ISR, before.ELR)
}

// checkELR returns an error unless every ELR member still has all committed records: it comes from the ISR or the ELR,
// has not crashed, and the ISR is too small to commit without it.
func (c *partitionChange) checkELR(after *metadata.Partition) error {
	if len(after.ELR) == 0 {
		return nil
	}
	switch {
	case len(exclude(after.ELR, slices.Concat(c.before.ISR, c.before.ELR))) > 0:
		return fmt.Errorf("the ELR %v has members from outside the ISR %v and the ELR %v",
			after.ELR, c.before.ISR, c.before.ELR)
	case slices.Contains(after.ELR, c.lost):
		return fmt.Errorf("broker %d stays in the ELR %v after an unclean shutdown", c.lost, after.ELR)
	case len(after.ISR) >= c.minISR():
		return fmt.Errorf("the ELR %v remains although the ISR %v can commit with min.insync.replicas=%d",
			after.ELR, after.ISR, c.minISR())
	}
	return nil
}

// checkLeaderEpoch returns an error unless a change of the leader or the removal of a replica begins a new leader
// epoch, which fences the requests of the old leader and of the removed replica.
func checkLeaderEpoch(before, after *metadata.Partition) error {
	removed := exclude(before.Replicas, after.Replicas)
	mustFence := after.Leader != before.Leader || len(removed) > 0
	if mustFence && after.LeaderEpoch == before.LeaderEpoch {
		return fmt.Errorf("leader epoch %d continues although the leader changes from %d to %d and the replicas %v leave",
			before.LeaderEpoch, before.Leader, after.Leader, removed)
	}
	return nil
}

// checkLeadsNothing returns an error unless records take every leadership from a broker, and give it none. The
// controller relies on that when it lets the broker stop, or replaces its registration.
func checkLeadsNothing(img *metadata.Image, broker int32, records []metadata.Record) error {
	changed := map[partitionKey]*metadata.PartitionChangeRecord{}
	for _, record := range records {
		if r, ok := record.(*metadata.PartitionChangeRecord); ok {
			changed[partitionKey{r.TopicID, r.PartitionID}] = r
		}
	}
	for t, n := range img.PartitionsOf(broker) {
		p := t.Partitions[n]
		if r := changed[partitionKey{t.ID, n}]; r != nil {
			p = p.Merge(r)
		}
		if p.Leader == broker {
			return fmt.Errorf("broker %d leads %s-%d after it has had to give up all leaderships", broker, t.Name, n)
		}
	}
	return nil
}

// difference returns the record that changes the partition to after, or nil if there is no difference.
func (c *partitionChange) difference(after *metadata.Partition) *metadata.PartitionChangeRecord {
	if invariant.Enabled() && checkRoles(c.before) == nil {
		invariant.Assert(checkRoles(after))
	}
	r := metadata.NewPartitionChangeRecord()
	changed := false
	set := func(field *[]int32, before, after []int32) {
		if !slices.Equal(before, after) {
			*field = append([]int32{}, after...) // nil would mean no change
			changed = true
		}
	}
	before := c.before
	set(&r.Replicas, before.Replicas, after.Replicas)
	set(&r.AddingReplicas, before.AddingReplicas, after.AddingReplicas)
	set(&r.RemovingReplicas, before.RemovingReplicas, after.RemovingReplicas)
	set(&r.ISR, before.ISR, after.ISR)
	set(&r.EligibleLeaderReplicas, before.ELR, after.ELR)
	set(&r.LastKnownELR, before.LastKnownELR, after.LastKnownELR)
	if after.Directories != nil && !slices.Equal(after.Directories, before.Directories) {
		r.Directories = after.Directories
		changed = true
	}
	if after.RecoveryState != before.RecoveryState {
		r.LeaderRecoveryState = after.RecoveryState
		changed = true
	}
	// A record that names a leader bumps the leader epoch, even if that is the same broker.
	if after.Leader != before.Leader || c.newEpoch || c.needsEpoch(after) {
		r.Leader = after.Leader
		changed = true
	}
	if after.Leader != before.Leader && c.compared != nil {
		addComparison(r, before, c.compared)
	}
	if used := c.usedOffsets(after); used > before.UsedOffsets {
		r.UsedOffsets = used
	}
	if !changed {
		return nil
	}
	return r
}

// needsEpoch reports whether an unchanged leader needs a new leader epoch, so that removed replicas are fenced.
func (c *partitionChange) needsEpoch(after *metadata.Partition) bool {
	if len(exclude(c.before.Replicas, after.Replicas)) > 0 {
		return true
	}
	// Brokers at an old metadata.version notice an ISR shrink only through a new leader epoch (KAFKA-15021).
	return c.set.epochByShrink && len(exclude(c.before.ISR, after.ISR)) > 0
}

// include returns the members of list that are also in of. exclude returns the others.
func include(list, of []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return !slices.Contains(of, id) })
}

func exclude(list, of []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(id int32) bool { return slices.Contains(of, id) })
}

// each calls change for the selected partitions, and returns the resulting records. change returns nil to skip one.
func (s *partitionChanges) each(
	selected metadata.Selection, change func(*metadata.Topic, *metadata.Partition) *partitionChange,
) []metadata.Record {
	return s.upTo(math.MaxInt, selected, change)
}

// upTo is like each, but stops after the topic at which the number of records reaches limit.
func (s *partitionChanges) upTo(
	limit int, selected metadata.Selection, change func(*metadata.Topic, *metadata.Partition) *partitionChange,
) (records []metadata.Record) {
	var last *metadata.Topic
	for t, n := range selected {
		if len(records) >= limit && t != last {
			break
		}
		last = t
		c := change(t, t.Partitions[n])
		if c == nil {
			continue
		}
		if r, _ := c.record(); r != nil {
			r.TopicID, r.PartitionID = t.ID, n
			records = append(records, r)
		}
	}
	return records
}

// retire removes a broker from every ISR, and so from every leadership.
func (s *partitionChanges) retire(broker int32) []metadata.Record {
	return s.each(s.img.PartitionsOf(broker), func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		if !isInSync(p, broker) {
			return nil
		}
		return s.of(t, p).without(broker)
	})
}

// isInSync reports whether a broker is a partition's leader or in its ISR.
func isInSync(p *metadata.Partition, broker int32) bool {
	return p.Leader == broker || slices.Contains(p.ISR, broker)
}
