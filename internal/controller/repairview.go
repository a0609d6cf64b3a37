package controller

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller/balance"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	// patienceMax is how long a new broker, a filling disk or a move without progress is watched before self-repair
	// acts, unless the absence time is shorter.
	patienceMax = time.Minute
	// A target that failed while it was running gets no replicas for this many times the patience.
	avoidFactor = 10
	// reportWait is how long planning waits for the first report of a broker. Kafka's brokers send none.
	reportWait = selfrepair.ReportInterval * 3 / 2
	// reportAgeMax is the age at which a report is too old to choose its broker as a target.
	reportAgeMax = 6 * selfrepair.ReportInterval
	// deletionDelay is how long a broker may need to free the space of a replica that has moved (file.delete.delay.ms).
	deletionDelay = 2 * time.Minute
	// clockStepMax limits the time that counts between two observations, because a controller that was suspended has
	// not watched its brokers.
	clockStepMax = 5 * time.Second
	// diskMargin is how many percentage points below RepairSettings.DiskPercent optional moves leave both disks.
	diskMargin = 5
)

// A diskReport is the last report of a broker. It is immutable.
type diskReport struct {
	*selfrepair.Report
	sizes    map[partitionID]int64
	received time.Time
}

// A repairWatch measures how long conditions have lasted. It belongs to one leader epoch of the quorum, so a new
// controller starts every wait again. That is what keeps a cluster that was stopped for a day from repairing its last
// nodes to start.
type repairWatch struct {
	epoch int32
	clock time.Duration // the time that was watched
	last  time.Time

	since, next map[condition]time.Duration // when each condition began, as of the last and of the current observation
	avoid       map[int32]time.Duration     // by broker: until when it is no target
	freed       map[int32]pendingBytes      // by broker: moved away, and perhaps not deleted yet
	added       map[int32]pendingBytes      // by broker: moved there, and perhaps not reported yet
}

type pendingBytes struct {
	bytes int64
	last  time.Time
}

// A condition is something that holds for a broker or for a move.
type condition struct {
	what   string
	broker int32
	move   partitionID
}

func newRepairWatch(epoch int32, now time.Time) *repairWatch {
	return &repairWatch{
		epoch: epoch,
		last:  now,
		avoid: map[int32]time.Duration{},
		freed: map[int32]pendingBytes{},
		added: map[int32]pendingBytes{},
	}
}

// lasted records that a condition holds, and returns for how long it has held at every observation.
func (w *repairWatch) lasted(c condition) time.Duration {
	began, held := w.since[c]
	if !held {
		began = w.clock
	}
	w.next[c] = began
	return w.clock - began
}

// moved records the end of a move.
func (w *repairWatch) moved(m *endedMove, now time.Time) {
	if m.givenUp == "" {
		w.freed[m.From] = pendingBytes{w.freed[m.From].bytes + m.Size, now}
		w.added[m.To] = pendingBytes{w.added[m.To].bytes + m.Size, now}
	}
}

// A repairView is what the controller has observed at one moment.
type repairView struct {
	RepairSettings
	img     *metadata.Image
	state   repairState
	reports map[int32]*diskReport

	absent  []int32 // the brokers that have replicas and are not active
	gone    []int32 // of those, the ones that have been absent for too long or are unregistered
	full    []int32 // the brokers with a disk above DiskPercent
	filling []int32 // of those, the ones that have been so for long enough
	arrived []int32 // the new brokers that have been active for long enough
	targets []int32 // the brokers that may get replicas
	others  int     // the running reassignments that are not moves of self-repair

	incoming, outgoing map[int32]int64        // by broker: the bytes of moves that its report may not reflect
	stalled            map[partitionID]string // the moves to end, with the reasons

	paused           bool // no move may start
	waiting, blocked []string
}

// observe advances the clock and examines the metadata and the reports.
func (w *repairWatch) observe(
	img *metadata.Image, s RepairSettings, reports map[int32]*diskReport, now time.Time,
) *repairView {
	w.clock += min(now.Sub(w.last), clockStepMax)
	w.last = now
	w.next = map[condition]time.Duration{}
	v := &repairView{
		RepairSettings: s,
		img:            img,
		state:          loadRepairState(img),
		reports:        reports,
		incoming:       map[int32]int64{},
		outgoing:       map[int32]int64{},
		stalled:        map[partitionID]string{},
	}
	maps.DeleteFunc(w.avoid, func(_ int32, until time.Duration) bool { return until <= w.clock })
	maps.DeleteFunc(w.freed, func(_ int32, p pendingBytes) bool { return now.Sub(p.last) > deletionDelay })
	maps.DeleteFunc(w.added, func(id int32, p pendingBytes) bool {
		return reports[id] == nil || reports[id].received.After(p.last)
	})
	for id, p := range w.freed {
		v.outgoing[id] = p.bytes
	}
	for id, p := range w.added {
		v.incoming[id] = p.bytes
	}
	w.observeAbsences(v)
	w.observeMoves(v)
	for _, b := range img.Brokers() {
		if b.Active() {
			w.observeBroker(v, b, now)
		}
	}
	v.others = v.state.otherReassignments(img)
	if v.others > 0 {
		v.paused = true
		v.waiting = append(v.waiting, fmt.Sprintf("no move starts while an operator's reassignment of %s is running",
			human.Count(v.others, "partition")))
	}
	w.since = w.next
	return v
}

func (s *RepairSettings) patience() time.Duration { return min(s.Absence, patienceMax) }

// holders returns the brokers that have a replica, in ascending order. The topics of probes do not count.
func holders(img *metadata.Image, internalTopics bool) []int32 {
	var ids []int32
	for t := range img.Topics() {
		excluded := !internalTopics && topic.IsBrokerState(t.Name)
		if excluded || isProbeTopic(img, t) {
			continue
		}
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if at, found := slices.BinarySearch(ids, id); !found {
					ids = slices.Insert(ids, at, id)
				}
			}
		}
	}
	return ids
}

// observeAbsences finds the absent brokers. If most brokers are absent, the cause is more likely the network or a
// restart of the cluster than lost disks, and the others could not hold their data. No absence counts then.
func (w *repairWatch) observeAbsences(v *repairView) {
	var fenced []int32
	for _, id := range holders(v.img, true) {
		if b := v.img.Broker(id); b == nil {
			v.gone = append(v.gone, id)
		} else if !b.Active() {
			fenced = append(fenced, id)
		}
	}
	v.absent = union(v.gone, fenced)
	active := len(slices.DeleteFunc(v.img.Brokers(), func(b *metadata.Broker) bool { return !b.Active() }))
	if len(fenced) > active {
		v.paused = true
		v.blocked = append(v.blocked,
			fmt.Sprintf("most brokers are absent (%s), so nothing is moved: start them, or unregister those that will not return",
				selfrepair.Brokers(fenced)))
		return
	}
	for _, id := range fenced {
		left := v.Absence - w.lasted(condition{what: "absent", broker: id})
		absentFromStart := w.clock == v.Absence-left
		// The previous controller has already waited for a broker that is in the stored plan.
		inherited := absentFromStart && slices.Contains(v.state.working(selfrepair.AbsentBroker), id)
		switch {
		case left <= 0 || inherited:
			v.gone = union(v.gone, []int32{id})
		case !v.state.isCancelled(selfrepair.AbsentBroker, id):
			v.waiting = append(v.waiting,
				fmt.Sprintf("broker %d is absent: its replicas are re-created in %v unless it returns",
					id, left.Round(time.Second)))
		}
	}
}

// observeMoves finds the running moves that cannot complete.
func (w *repairWatch) observeMoves(v *repairView) {
	for _, m := range v.state.Moves {
		t, p := m.find(v.img)
		if !m.runsOn(p) {
			// The move has just ended, and the reports may not show its bytes yet.
			v.incoming[m.To] += m.Size
			v.outgoing[m.From] += m.Size
			continue
		}
		v.incoming[m.To] += max(m.Size-v.copied(&m), 0)
		v.outgoing[m.From] += m.Size
		target := v.img.Broker(m.To)
		why := ""
		limit := v.patience()
		switch lagging := exclude(p.Replicas, p.ISR); {
		case slices.Contains(p.ISR, m.To) && p.Leader != metadata.NoLeader:
			// The copy is done, but completeReassignment waits for a lagging replica. One that is gone will not catch
			// up.
			why = "another replica is out of sync"
			limit = v.Absence
			if len(include(lagging, v.gone)) > 0 {
				limit = 0
			}
			v.waiting = append(v.waiting,
				fmt.Sprintf("%s-%d keeps its replica on broker %d while it is out of sync on %s",
					t.Name, m.Partition, m.From, selfrepair.Brokers(lagging)))
		case m.Reason != selfrepair.AbsentBroker && len(include(lagging, v.gone)) > 0:
			why = "its partition has lost a replica, which is more urgent"
			limit = 0
		case !target.Active():
			why = "its target is absent"
		case p.Leader == metadata.NoLeader:
			why = "its partition has no leader"
		case !v.img.Online(p, m.To), isFull(v.openDisks(m.To, m.Tight), v.DiskPercent):
			why = "the disk of its target is full or has failed"
			limit = 0
			w.avoid[m.To] = w.clock + avoidFactor*v.patience()
		}
		if why != "" && w.lasted(condition{what: why, move: m.id()}) >= limit {
			v.stalled[m.id()] = why
		}
	}
}

// observeBroker classifies an active broker.
func (w *repairWatch) observeBroker(v *repairView, b *metadata.Broker, now time.Time) {
	active := w.lasted(condition{what: "active", broker: b.ID})
	report := v.reports[b.ID]
	if report == nil && active < reportWait && w.clock < 2*reportWait { // a flapping broker must not delay everything
		v.paused = true
		v.waiting = append(v.waiting, fmt.Sprintf("broker %d has not reported its disks yet", b.ID))
	}
	_, avoided := w.avoid[b.ID]
	closed := b.Cordoned() || isDrained(v.img, b.ID)
	// Kafka's brokers send no reports, and must still be targets.
	neverReports := report == nil && active >= reportWait
	reportedRecently := report != nil && now.Sub(report.received) <= reportAgeMax
	accepts := !avoided && !closed
	if accepts && (neverReports || reportedRecently) {
		v.targets = append(v.targets, b.ID)
	}
	if isFull(v.disks(b.ID, nil), v.DiskPercent) {
		v.full = append(v.full, b.ID)
		if w.lasted(condition{what: "full", broker: b.ID}) >= v.patience() {
			v.filling = append(v.filling, b.ID)
		}
	}
	left := v.patience() - active
	activeFromStart := w.clock == active
	switch {
	case v.state.Known == nil:
		// Self-repair was just turned on, and has not recorded yet which brokers are not new.
	case slices.Contains(v.state.Known, b.ID):
	case closed || v.state.isCancelled(selfrepair.NewBroker, b.ID):
		// An operator does not want replicas moved there.
	case left <= 0 || activeFromStart && slices.Contains(v.state.working(selfrepair.NewBroker), b.ID):
		// The previous controller has already waited for a broker that is in the stored plan.
		v.arrived = append(v.arrived, b.ID)
	default:
		v.waiting = append(v.waiting, fmt.Sprintf("broker %d is new: it gets replicas in %v",
			b.ID, left.Round(time.Second)))
	}
}

// disks returns the disks that a broker has reported, except for some log directories.
func (v *repairView) disks(id int32, except []uuid.UUID) (list []balance.Disk) {
	if report := v.reports[id]; report != nil {
		for _, d := range report.Disks {
			if !slices.Contains(except, d.ID) {
				list = append(list, balance.Disk{Total: d.Total, Free: d.Free, Logs: d.Logs})
			}
		}
	}
	return list
}

// openDisks returns the disks of a registered broker that are not cordoned. With tight, it returns their available
// parts.
func (v *repairView) openDisks(id int32, tight bool) []balance.Disk {
	list := v.disks(id, v.img.Broker(id).CordonedLogDirs)
	for i := range list {
		if tight {
			list[i] = list[i].Available()
		}
	}
	return list
}

// isFull reports whether more than percent of one of the disks is used.
func isFull(disks []balance.Disk, percent int) bool {
	room := balance.RoomOn(disks, percent)
	return room != nil && room.Replica < 0
}

// copied returns the reported size of a move's new replica.
func (v *repairView) copied(m *repairMove) int64 {
	if report := v.reports[m.To]; report != nil {
		return report.sizes[m.id()]
	}
	return 0
}

// size returns the largest size that a broker has reported for a partition, or else an estimate.
func (v *repairView) size(id partitionID, p *metadata.Partition) (size int64) {
	estimate := int64(0)
	listed := false
	for _, broker := range p.Replicas {
		if report := v.reports[broker]; report != nil {
			n, ok := report.sizes[id]
			size = max(size, n)
			estimate = max(estimate, report.Other)
			// The size of a replica outside the ISR may be far too small.
			listed = listed || ok && slices.Contains(p.ISR, broker)
		}
	}
	if listed {
		return size
	}
	return max(size, estimate)
}
