package controller

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A logSurvey is what the active controller knows about the logs of the partitions that have no leader. It belongs to
// the Controller's goroutine, and to one leader epoch of the quorum. Losing it can only delay an election.
type logSurvey struct {
	epoch   int32
	outages map[partitionKey]*outage

	starting map[int32]time.Time // until when each broker counts as loading its logs

	// inherited is the metadata at the start of the epoch, or nil once it is no longer needed. survivors are the
	// brokers that have sent a heartbeat under the registration that they have in it.
	inherited *metadata.Image
	survivors map[int32]bool
	began     time.Time
}

type partitionKey struct {
	topicID uuid.UUID
	number  int32
}

// An outage is one leader epoch in which a partition has no leader.
//
// Invariant: reports has at most one entry for each broker, and all were made in this leader epoch. No leader can have
// changed a log since its report.
type outage struct {
	first   *metadata.Partition // its state when the survey first saw it
	since   time.Time           // when the last replica began to report
	reports []logReport
}

type logReport struct {
	broker      int32
	brokerEpoch int64
	offline     bool
	position    bestlog.Position
}

// surveyAt returns the survey for a decision. It starts a new one if the quorum's leader epoch has changed.
func (c *Controller) surveyAt(img *metadata.Image, g decisionContext) *logSurvey {
	if c.survey != nil && c.survey.epoch == g.epoch {
		return c.survey
	}
	s := &logSurvey{
		epoch:     g.epoch,
		outages:   map[partitionKey]*outage{},
		starting:  map[int32]time.Time{},
		inherited: img,
		survivors: map[int32]bool{},
		began:     g.now,
	}
	if c.sessions != nil && c.opts.Leads() { // the image of an inactive controller may be stale
		c.survey = s
	}
	return s
}

// recordHeartbeat records that a broker runs, and whether it is still starting. That holds until expires.
func (s *logSurvey) recordHeartbeat(img *metadata.Image, h *Heartbeat, expires time.Time) {
	b := img.Broker(h.Broker)
	if b == nil || b.Epoch != h.BrokerEpoch {
		return
	}
	if s.isInherited(b) {
		s.survivors[b.ID] = true
	}
	delete(s.starting, b.ID)
	notReadyYet := h.WantFence && !h.WantShutdown && !h.Unwritable
	// The broker is loading its logs and will report them, so elections wait longer for it.
	if b.Fenced && notReadyYet {
		s.starting[b.ID] = expires
	}
}

// isInherited reports whether a broker registered before this controller became active.
func (s *logSurvey) isInherited(b *metadata.Broker) bool {
	return s.inherited != nil && b != nil && b.Epoch <= s.inherited.Offset
}

// refresh makes the survey cover exactly the partitions that have no leader. It must run before a registration, which
// removes the broker from their ELRs.
func (s *logSurvey) refresh(img *metadata.Image, now time.Time) {
	current := map[partitionKey]*outage{}
	for t, n := range img.Leaderless() {
		current[partitionKey{t.ID, n}] = s.outageOf(t, n, now)
	}
	s.outages = current
	// The inherited image is only needed for outages from the start of this epoch, and holds memory.
	if len(current) == 0 && now.Sub(s.began) > bestlog.LongWait {
		s.inherited = nil
	}
}

// outageOf returns the current outage of a partition that has no leader.
func (s *logSurvey) outageOf(t *metadata.Topic, n int32, now time.Time) *outage {
	// In a later leader epoch, a leader may have changed the logs since the old reports.
	key := partitionKey{t.ID, n}
	p := t.Partitions[n]
	o := s.outages[key]
	if o == nil || o.first.LeaderEpoch != p.LeaderEpoch {
		o = &outage{first: p, since: now}
		s.outages[key] = o
	}
	return o
}

// store keeps a broker's report and returns its topic. It returns nil if the report is stale.
func (s *logSurvey) store(img *metadata.Image, b *metadata.Broker, r *bestlog.Report, now time.Time) *metadata.Topic {
	t, p, err := findReplica(img, DirectoryAssignment{TopicID: r.TopicID, Partition: r.Partition}, b.ID)
	// A report from another leader epoch may describe a log that has changed since.
	if err != nil || p.Leader != metadata.NoLeader || p.LeaderEpoch != r.LeaderEpoch {
		return nil
	}
	o := s.outageOf(t, r.Partition, now)
	report := logReport{b.ID, b.Epoch, r.Offline, r.Position}
	if old := o.reportOf(b.ID); old != nil {
		*old = report // the wait does not restart, or a broker in a crash loop would prolong it without end
	} else {
		o.reports = append(o.reports, report)
		o.since = now
	}
	return t
}

func (o *outage) reportOf(broker int32) *logReport {
	for i := range o.reports {
		if o.reports[i].broker == broker {
			return &o.reports[i]
		}
	}
	return nil
}

// replicas describes the replicas of a partition that has no leader, and returns how long its election has waited.
func (s *logSurvey) replicas(
	img *metadata.Image, t *metadata.Topic, n int32, now time.Time,
) (list bestlog.Replicas, waited time.Duration) {
	p := t.Partitions[n]
	o := s.outageOf(t, n, now)
	complete, lastLeader := standingOf(p)
	earlier := s.lastWritable(img, t, n)
	if earlier == nil {
		earlier = o.first
	}
	wasComplete, _ := standingOf(earlier)
	for _, id := range p.Replicas {
		b := img.Broker(id)
		dir, _ := p.Directory(id)
		earlierDir, _ := earlier.Directory(id)
		online := b != nil && b.Serves(dir)
		r := bestlog.Replica{
			Broker:         id,
			MayLead:        online && b.Active(),
			Adding:         slices.Contains(p.AddingReplicas, id),
			Complete:       slices.Contains(complete, id),
			WasComplete:    online && dir == earlierDir && slices.Contains(wasComplete, id),
			LastLeader:     online && slices.Contains(lastLeader, id),
			PreferLowStart: metadata.RecoveredSince(p.LeaderEpoch, p.LeaderEpoch-1),
		}
		r.State, r.Log = s.stateOf(b, o.reportOf(id), now)
		list = append(list, r)
	}
	return list, now.Sub(o.since)
}

// stateOf returns what is known about the log of a replica. b and report may be nil.
func (s *logSurvey) stateOf(
	b *metadata.Broker, report *logReport, now time.Time,
) (_ bestlog.State, unknown bestlog.Position) {
	// A broker that has restarted since its report may have lost records.
	current := b != nil && report != nil && report.brokerEpoch == b.Epoch
	switch {
	case b == nil:
		return bestlog.Unregistered, unknown
	case !reportsLogs(b):
		return bestlog.Unsupported, unknown
	case current && report.offline:
		return bestlog.Offline, unknown
	case current:
		return bestlog.Reported, report.position
	case b.Active():
		return bestlog.Silent, unknown
	case now.Before(s.starting[b.ID]):
		return bestlog.Starting, unknown
	}
	return bestlog.Down, unknown
}

// lastWritable returns the inherited state of a partition if all its in-sync replicas had already failed by then, and
// otherwise nil. After a power loss on all nodes, each returning broker leaves the ISR to brokers that are down but not
// yet fenced. Those have committed nothing, so the inherited ISR still names the replicas that had every record.
func (s *logSurvey) lastWritable(img *metadata.Image, t *metadata.Topic, n int32) *metadata.Partition {
	complete, _ := standingOf(t.Partitions[n])
	// A broker that has registered with this controller has run since, and may have committed records.
	registeredSince := func(id int32) bool { return !s.isInherited(img.Broker(id)) }
	if len(complete) == 0 || slices.ContainsFunc(complete, registeredSince) {
		return nil
	}
	old := s.inherited.TopicByID(t.ID)
	if old == nil || int(n) >= len(old.Partitions) {
		return nil
	}
	p := old.Partitions[n]
	// So may a broker that has kept running under its inherited registration.
	survived := func(id int32) bool { return s.survivors[id] }
	if slices.ContainsFunc(slices.Concat(complete, p.ISR, p.ELR), survived) {
		return nil
	}
	return p
}
