package controller

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/controller/clocks"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Heartbeat is a broker's periodic report to the controller.
type Heartbeat struct {
	Broker         int32
	BrokerEpoch    int64
	MetadataOffset int64 // the highest metadata offset that the broker has applied
	WantFence      bool  // the broker is not ready to serve
	WantShutdown   bool

	// Unwritable means that none of the broker's replicas can write. It overrides WantFence, which is then set for
	// Kafka's controllers.
	Unwritable bool

	Rollback *suspension.Report // nil unless the broker has noticed that the metadata has gone back

	OfflineDirs  []uuid.UUID // all that have failed since the registration
	StalledDirs  []uuid.UUID // the log directories that hang; empty if Unwritable is set
	CordonedDirs []uuid.UUID // nil if not reported

	FrozenRoles *FrozenRoles // nil unless a stalled disk keeps the broker from applying metadata changes

	HeapLimit *int64 // nil unless it differs from the registration's; 0 means none

	Clock []clocks.Reading // the broker's own; empty for Kafka and earlier releases

	Contacts   []liveness.Contact // the other brokers that this one has recently heard from
	Unreached  []liveness.Contact // the suspects that this broker has failed to reach
	Connection context.Context    // ends when the heartbeat's connection closes; nil for a broker in this process
}

// A HeartbeatResponse tells a broker its state.
type HeartbeatResponse struct {
	CaughtUp bool // the broker has applied its own registration
	Fenced   bool
	Shutdown bool // the broker may shut down

	Suspects []liveness.Contact // the brokers that it should try to reach
	Clocks   []clocks.Reading   // of the controller and of the other brokers
}

// Heartbeat handles a broker's heartbeat. A broker is unfenced once it is ready and has applied its registration, and
// is fenced when it requests that. It may shut down once it leads no partition and all other brokers know that.
// A broker that flaps stays fenced for a while, unless it is needed. (Kafka's BrokerHeartbeat, KIP-631.)
func (c *Controller) Heartbeat(ctx context.Context, h Heartbeat) (HeartbeatResponse, error) {
	img := c.opts.Quorum.Tail().Image
	if b := img.Broker(h.Broker); b != nil && b.Epoch == h.BrokerEpoch { // recorded here, because the queue may be long
		defer c.opts.Liveness.Heartbeat(img, b, h.Contacts, h.Unreached, h.Connection)()
	}
	response, err := c.decide(ctx, false,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, HeartbeatResponse, error) {
			// The decision may run again, so it must not modify the request.
			h := h
			c.surveyAt(img, g).recordHeartbeat(img, &h, g.now.Add(c.opts.SessionTimeout))
			b := img.Broker(h.Broker)
			flapping := b != nil && b.Fenced && c.opts.Liveness.Holds(b)
			if flapping && !needed(img, b.ID, &g.Rules) {
				h.WantFence = true
			}
			defer c.completeFailovers(img, g.now)
			records, a, err := c.sessions.heartbeat(img, &h, g)
			if len(records) == 0 && err == nil { // otherwise the next heartbeat repeats the limit
				records = changeHeapLimit(b, h.HeapLimit)
			}
			if a.CaughtUp {
				a.Suspects = c.opts.Liveness.Suspects(img, h.Broker)
			}
			return records, a, err
		})
	if err == nil {
		response.Clocks = c.opts.Clocks.Exchange(h.Broker, h.Clock)
	}
	return response, err
}

// heartbeat decides one heartbeat. If the heartbeat changes log directories or the broker's suspension.Report, only
// that change is made. The broker's state then changes with its next heartbeat.
func (s *sessions) heartbeat(
	img *metadata.Image, h *Heartbeat, g decisionContext,
) ([]metadata.Record, HeartbeatResponse, error) {
	b := img.Broker(h.Broker)
	if err := checkBrokerEpoch(b, h.Broker, h.BrokerEpoch); err != nil {
		return nil, HeartbeatResponse{Fenced: true}, err
	}
	if s == nil { // single-node cluster
		return nil, HeartbeatResponse{CaughtUp: true, Fenced: b.Fenced, Shutdown: h.WantShutdown}, nil
	}
	s.enterEpoch(img, g)
	s.renew(h, g.now)
	a := HeartbeatResponse{CaughtUp: h.MetadataOffset >= b.Epoch, Fenced: b.Fenced}
	// Each of the following steps decides on img, so it would not see the records of an earlier step.
	records, err := directoryChanges(img, h, &g.Rules)
	if len(records) > 0 || err != nil {
		return records, a, err
	}
	records = suspension.Changes(img, b, h.Rollback, !h.WantFence)
	if len(records) > 0 {
		return records, a, nil
	}
	switch {
	case b.Fenced:
		a.Shutdown = h.WantShutdown
		// A broker that has not applied its registration would serve with stale metadata.
		ready := !h.WantShutdown && !h.WantFence && a.CaughtUp
		if ready && !b.InControlledShutdown { // a controlled shutdown ends only with a new registration
			records = unfence(img, b, &g.Rules)
			a.Fenced = false
		}
	case b.InControlledShutdown:
		a.Shutdown = s.mayStop(img, b)
		if a.Shutdown {
			records = fence(img, b, &g.Rules)
			a.Fenced = true
		}
	case h.WantFence && !h.Unwritable:
		// An unwritable broker sets WantFence only for Kafka's controllers. Fencing it would also stop the partitions
		// that have no other in-sync replica.
		records = fence(img, b, &g.Rules)
		a.Fenced = true
		a.Shutdown = h.WantShutdown
	case h.WantShutdown && !leads(img, b.ID):
		// There is no leadership to move, so the broker need not wait for the others.
		records = fence(img, b, &g.Rules)
		a.Fenced = true
		a.Shutdown = true
	case h.WantShutdown:
		records = beginShutdown(img, b, &g.Rules)
		s.setShutdown(b.ID, g.nextOffset+int64(len(records)))
	case h.Unwritable, len(h.StalledDirs) > 0:
		records = s.withdrawAll(img, h, g)
	}
	return records, a, nil
}

// setShutdown records the offset after the records of a broker's controlled shutdown.
func (s *sessions) setShutdown(id int32, at int64) {
	known := s.known[id]
	known.shutdownAt = at
	s.known[id] = known
}

// mayStop reports whether a broker in controlled shutdown leads no partition and all active brokers have applied that
// change. If the shutdown began under another controller, they must reach the current offset.
func (s *sessions) mayStop(img *metadata.Image, b *metadata.Broker) bool {
	if s.known[b.ID].shutdownAt == 0 {
		s.setShutdown(b.ID, img.Offset+1)
	}
	// A broker that has not applied the change would still direct clients to the stopped leader. The subtraction is on
	// the left because lowestOffset can be math.MaxInt64.
	return !leads(img, b.ID) && s.known[b.ID].shutdownAt-1 <= s.lowestOffset(img)
}

// directoryChanges returns the records for the offline and cordoned directories in a heartbeat.
func directoryChanges(img *metadata.Image, h *Heartbeat, rules *Rules) ([]metadata.Record, error) {
	records, err := directoriesOffline(img, h.Broker, h.BrokerEpoch, h.OfflineDirs, rules)
	// Every heartbeat repeats the cordons, so they can wait for the next one.
	if len(records) > 0 || err != nil || h.CordonedDirs == nil {
		return records, err
	}
	return cordonDirectories(img, h.Broker, h.BrokerEpoch, h.CordonedDirs)
}

// leads reports whether a broker leads a partition.
func leads(img *metadata.Image, id int32) bool { return img.ReplicaCounts(id).Leaders > 0 }

// fence returns the records that fence a broker. It loses all leaderships and leaves every ISR. Without ELR it stays in
// an ISR of which it is the last member.
func fence(img *metadata.Image, b *metadata.Broker, rules *Rules) []metadata.Record {
	changes, fencing := fencingOf(img, b, rules)
	return append(changes.leave(b.ID), fencing)
}

// fencingOf returns the record that fences a broker, and partition changes that take it into account.
func fencingOf(img *metadata.Image, b *metadata.Broker, rules *Rules) (*partitionChanges, metadata.Record) {
	after := *b
	after.Fenced = true
	change := metadata.NewBrokerRegistrationChangeRecord()
	change.BrokerID, change.BrokerEpoch = b.ID, b.Epoch
	change.Fenced = 1
	return newPartitionChanges(img, rules, &after), change
}

// unfence returns the records that unfence a broker and elect leaders for its leaderless partitions.
func unfence(img *metadata.Image, b *metadata.Broker, rules *Rules) []metadata.Record {
	after := *b
	after.Fenced = false
	change := metadata.NewBrokerRegistrationChangeRecord()
	change.BrokerID, change.BrokerEpoch = b.ID, b.Epoch
	change.Fenced = -1
	// This avoids a visit to all of the broker's partitions.
	if img.ReplicaCounts(b.ID).Leaderless == 0 {
		return []metadata.Record{change}
	}
	changes := newPartitionChanges(img, rules, &after)
	return append([]metadata.Record{change}, changes.each(img.PartitionsOf(b.ID),
		func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
			if p.Leader != metadata.NoLeader || !slices.Contains(p.Replicas, b.ID) {
				return nil
			}
			return changes.of(t, p)
		})...)
}

// beginShutdown returns the records that start a controlled shutdown and move the broker's leaderships to other
// replicas.
func beginShutdown(img *metadata.Image, b *metadata.Broker, rules *Rules) []metadata.Record {
	after := *b
	after.InControlledShutdown = true
	change := metadata.NewBrokerRegistrationChangeRecord()
	change.BrokerID, change.BrokerEpoch = b.ID, b.Epoch
	change.InControlledShutdown = 1
	return append([]metadata.Record{change}, newPartitionChanges(img, rules, &after).leave(b.ID)...)
}
