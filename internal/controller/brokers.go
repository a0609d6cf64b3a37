package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Registration describes a broker that is starting.
type Registration struct {
	ID            int32
	IncarnationID uuid.UUID // new for each start of the process
	Endpoints     []metadata.BrokerEndpoint
	Features      []metadata.BrokerFeature
	Rack          *string
	LogDirs       []uuid.UUID

	// PreviousEpoch is the broker epoch at the last clean shutdown of all log directories, or -1 if unknown. It comes
	// from the file .kafka_cleanshutdown.
	PreviousEpoch int64
	// Standalone means that this is the cluster's only broker and runs in the process of the only voter. It already has
	// all metadata, so it is unfenced immediately.
	Standalone bool
}

// RegisterBroker registers a broker and returns its broker epoch. A broker in a multi-node cluster stays fenced until a
// heartbeat unfences it.
//
// A standalone broker is unfenced immediately, and becomes the leader of the leaderless partitions that it may lead.
// After an unclean shutdown its partitions get a new leader epoch, because their logs may have lost records.
func (c *Controller) RegisterBroker(ctx context.Context, r Registration) (epoch int64, err error) {
	return c.registerWhenDecided(ctx, r,
		func(img *metadata.Image, g decisionContext) ([]metadata.Record, int64, error) {
			if c.sessions != nil {
				// The survey must see the ELRs before this registration removes the broker from them.
				c.surveyAt(img, g).refresh(img, g.now)
				records, epoch, err := c.sessions.register(img, r, g)
				return append(records, defaultsAtRegistration(img, r, &g.Rules)...), epoch, err
			}
			return registerBroker(img, r, g.nextOffset, &g.Rules)
		})
}

// defaultsAtRegistration returns the records that preserve what only this moment shows: whether the cluster is a single
// node, and what the broker's file said before its restart.
func defaultsAtRegistration(img *metadata.Image, r Registration, rules *Rules) []metadata.Record {
	records := adoptClusterMinISR(img, rules)
	if r.Standalone {
		records = append(records, enableELRLater(img)...)
	}
	return records
}

// register registers a broker of a multi-node cluster. The broker is fenced, and the partitions that it led before get
// new leaders.
//
// A different broker with the same ID is rejected until the registered one's session has expired. A broker that has one
// of the registered log directories has passed checkCopy instead.
func (s *sessions) register(img *metadata.Image, r Registration, g decisionContext) ([]metadata.Record, int64, error) {
	s.enterEpoch(img, g)
	if r.Standalone {
		// The broker is unfenced at once. Without a session, the next check would fence it.
		s.renew(&Heartbeat{Broker: r.ID, BrokerEpoch: g.nextOffset}, g.now)
		return registerBroker(img, r, g.nextOffset, &g.Rules)
	}
	if err := cmp.Or(checkRegistration(img, r), checkFeatures(img, r)); err != nil {
		return nil, -1, err
	}
	old := img.Broker(r.ID)
	if old != nil && old.IncarnationID == r.IncarnationID {
		// This is a retried or delayed request. A new broker epoch would fence the process, which may not learn of it.
		if len(old.LogDirs) > 0 {
			return nil, old.Epoch, nil
		}
		same := registrationRecord(r, old.Epoch, old)
		same.Fenced = old.Fenced
		same.InControlledShutdown = old.InControlledShutdown
		return []metadata.Record{same}, old.Epoch, nil // the earlier metadata.version could not store the directories
	}
	// Two running processes with one ID would replace each other's registration.
	inUse := old != nil && s.valid(old, g.now) && !old.InControlledShutdown
	if inUse && isOther(old, r) {
		return nil, -1, reject(DuplicateBrokerRegistration,
			"another broker with id %d is registered and has sent a heartbeat within the last %v; check that node.id is unique",
			r.ID, s.timeout)
	}
	delete(s.known, r.ID)
	registered := registrationRecord(r, g.nextOffset, old)
	changes := newPartitionChanges(img, &g.Rules, brokerOf(registered))
	// Only a clean shutdown stores the broker epoch, so any other value means that unsynced records may be lost.
	unclean := old == nil || old.Epoch != r.PreviousEpoch
	records := append([]metadata.Record{registered}, continueDrain(img, r.ID, g.nextOffset)...)
	moved := changes.each(img.PartitionsOf(r.ID), func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		return changes.afterRestart(t, p, r, unclean)
	})
	if invariant.Enabled() {
		invariant.Assert(checkLeadsNothing(img, r.ID, moved))
	}
	return append(records, moved...), g.nextOffset, nil
}

// afterRestart returns the change that a broker's restart makes to a partition in a multi-node cluster, or nil. The
// broker leaves the ISR until it has caught up. After an unclean shutdown it also leaves the ELR, because its log may
// have lost records.
func (s *partitionChanges) afterRestart(
	t *metadata.Topic, p *metadata.Partition, r Registration, unclean bool,
) *partitionChange {
	dir := implicitDirectory(p, r)
	inELR := unclean && slices.Contains(p.ELR, r.ID)
	isOnlyReplica := slices.Equal(p.Replicas, []int32{r.ID})
	// The only log is gone with the machine. The partition restarts on a new disk only if the topic accepts data loss.
	givesUp := isOnlyReplica && hasOnlyNewDisks(s.img.Broker(r.ID), r) && s.rules(t.Name).Unclean
	losesRole := isInSync(p, r.ID) || inELR
	if !losesRole && dir == nil && !givesUp {
		return nil
	}
	c := s.of(t, p).without(r.ID)
	c.moved, c.movedOn = dir, r.ID
	if unclean {
		c.lost = r.ID
		c.verifyOnlyReplica(t)
	}
	if givesUp {
		c.giveUpLostDisk()
	}
	return c
}

// hasOnlyNewDisks tells a replaced machine from a broker of which one disk has failed. old may be nil.
func hasOnlyNewDisks(old *metadata.Broker, r Registration) bool { return old == nil || isOther(old, r) }

// isOther reports whether a registration comes from a different broker than the registered one: they share no log
// directory.
func isOther(old *metadata.Broker, r Registration) bool {
	return !slices.ContainsFunc(r.LogDirs, func(dir uuid.UUID) bool { return slices.Contains(old.LogDirs, dir) })
}

// registrationRecord returns the record that replaces old, which may be nil. Cordoned directories stay cordoned until
// the broker reports otherwise, because replicas can be assigned to it while it starts.
func registrationRecord(r Registration, epoch int64, old *metadata.Broker) *metadata.RegisterBrokerRecord {
	var cordoned []uuid.UUID
	if old != nil {
		for _, dir := range old.CordonedLogDirs {
			if slices.Contains(r.LogDirs, dir) {
				cordoned = append(cordoned, dir)
			}
		}
	}
	return &metadata.RegisterBrokerRecord{
		CordonedLogDirs: cordoned,
		BrokerID:        r.ID,
		IncarnationID:   r.IncarnationID,
		BrokerEpoch:     epoch,
		Fenced:          true,
		Rack:            r.Rack,
		EndPoints: slices.SortedFunc(slices.Values(r.Endpoints), func(a, b metadata.BrokerEndpoint) int {
			return strings.Compare(a.Name, b.Name)
		}),
		Features: slices.SortedFunc(slices.Values(r.Features), func(a, b metadata.BrokerFeature) int {
			return strings.Compare(a.Name, b.Name)
		}),
		LogDirs: slices.SortedFunc(slices.Values(r.LogDirs), uuid.Compare),
	}
}

// registerBroker registers and unfences a standalone broker. epoch is the offset of the registration record.
func registerBroker(img *metadata.Image, r Registration, epoch int64, rules *Rules) ([]metadata.Record, int64, error) {
	if err := checkRegistration(img, r); err != nil {
		return nil, -1, err
	}
	old := img.Broker(r.ID)
	clean := old != nil && old.Epoch == r.PreviousEpoch
	registered := registrationRecord(r, epoch, old)
	after := brokerOf(registered)
	after.Fenced = false
	records := []metadata.Record{
		registered,
		&metadata.BrokerRegistrationChangeRecord{BrokerID: r.ID, BrokerEpoch: epoch, Fenced: -1},
	}
	changes := newPartitionChanges(img, rules, after)
	return append(records, changes.each(img.PartitionsOf(r.ID),
		func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
			return changes.afterStandaloneRestart(t, p, r, clean)
		})...), epoch, nil
}

// brokerOf returns the broker that a registration creates, with only the fields that partition changes depend on.
func brokerOf(r *metadata.RegisterBrokerRecord) *metadata.Broker {
	return &metadata.Broker{
		ID:       r.BrokerID,
		Epoch:    r.BrokerEpoch,
		Fenced:   r.Fenced,
		LogDirs:  r.LogDirs,
		Features: r.Features,
	}
}

// afterStandaloneRestart returns the change that a standalone broker's restart makes to a partition, or nil. A replica
// in a directory that the broker no longer has is offline.
func (s *partitionChanges) afterStandaloneRestart(
	t *metadata.Topic, p *metadata.Partition, r Registration, clean bool,
) *partitionChange {
	at, replica := p.Directory(r.ID)
	dir := implicitDirectory(p, r)
	c := s.of(t, p)
	c.moved, c.movedOn = dir, r.ID
	electable := func() bool { return c.rules.Unclean || slices.Contains(p.ISR, r.ID) || slices.Contains(p.ELR, r.ID) }
	switch serves := s.after.Serves(at); {
	case !replica:
		return nil
	case !serves && isInSync(p, r.ID):
		return c.without(r.ID)
	case serves && p.Leader == metadata.NoLeader && electable():
		c.first = r.ID
		return c
	case serves && p.Leader == r.ID && !clean:
		// The log may have lost its tail. In the old leader epoch, consumers could not detect that offsets are reused.
		c.newEpoch = true
		return c
	case dir != nil:
		return c
	}
	return nil
}

func checkRegistration(img *metadata.Image, r Registration) error {
	if err := cmp.Or(checkRelease(r), checkMirrorSupport(img, r)); err != nil {
		return err
	}
	switch {
	case r.ID < 0:
		return reject(InvalidRegistration, "broker id %d: want at least 0", r.ID)
	case r.IncarnationID.IsZero():
		return reject(InvalidRegistration, "broker %d has no incarnation id", r.ID)
	case len(r.Endpoints) == 0:
		return reject(InvalidRegistration, "broker %d has no listener", r.ID)
	case len(r.LogDirs) == 0:
		return reject(InvalidRegistration, "broker %d has no log directory", r.ID)
	}
	seen := map[uuid.UUID]bool{}
	for _, dir := range r.LogDirs {
		if dir.IsReserved() {
			return reject(InvalidRegistration, "directory id %s is reserved", dir)
		}
		if seen[dir] {
			return reject(InvalidRegistration, "duplicate directory id %s", dir)
		}
		seen[dir] = true
	}
	return checkForeignDirs(img, r, seen)
}

// checkRelease rejects a gregor broker that is older than the previous release, as far as a registration shows that
// (docs/decisions/0071). Only gregor announces settings, and every release since 0.5 supports drills.
func checkRelease(r Registration) error {
	isGregor := slices.ContainsFunc(r.Features, func(f metadata.BrokerFeature) bool {
		return strings.HasPrefix(f.Name, extension.SettingFeaturePrefix)
	})
	if isGregor && !mirrorstate.SupportsDrills(r.Features) {
		return reject(UnsupportedVersion,
			"broker %d runs a gregor release before 0.6, which cannot be in one cluster with this release; upgrade it", r.ID)
	}
	return nil
}

// checkFeatures rejects a broker that does not support the cluster's feature levels.
func checkFeatures(img *metadata.Image, r Registration) error {
	for _, name := range slices.Sorted(maps.Keys(img.Features())) {
		if why := describeUnsupported(fmt.Sprintf("broker %d", r.ID), r.Features, name, img.Feature(name)); why != "" {
			return reject(UnsupportedVersion, "the cluster has %s %d, but %s", name, img.Feature(name), why)
		}
	}
	return nil
}

// UnregisterBroker removes a broker's registration, and removes the broker from every leadership, ISR and ELR. Its
// replicas stay assigned to its ID. If the broker is still running, it stays fenced until it restarts.
func (c *Controller) UnregisterBroker(ctx context.Context, broker int32) error {
	_, err := c.decide(ctx, false, func(img *metadata.Image, g decisionContext) ([]metadata.Record, struct{}, error) {
		records, err := unregisterBroker(img, broker, &g.Rules)
		return records, struct{}{}, err
	})
	return err
}

func unregisterBroker(img *metadata.Image, id int32, rules *Rules) ([]metadata.Record, error) {
	b := img.Broker(id)
	if b == nil {
		return nil, reject(BrokerIDNotRegistered, "broker %d is not registered", id)
	}
	changes := newPartitionChanges(img, rules, &metadata.Broker{ID: id, Fenced: true})
	records := changes.each(img.PartitionsOf(id), func(t *metadata.Topic, p *metadata.Partition) *partitionChange {
		// A later broker with this ID has none of its data.
		return changes.afterRestart(t, p, Registration{ID: id}, true)
	})
	if invariant.Enabled() {
		invariant.Assert(checkLeadsNothing(img, id, records))
	}
	records = append(records, endDrains(img, []int32{id})...)
	return append(records, &metadata.UnregisterBrokerRecord{BrokerID: id, BrokerEpoch: b.Epoch}), nil
}

// checkForeignDirs rejects a directory that belongs to another broker.
func checkForeignDirs(img *metadata.Image, r Registration, dirs map[uuid.UUID]bool) error {
	for _, b := range img.Brokers() {
		if b.ID == r.ID {
			continue
		}
		for _, dir := range b.LogDirs {
			// A copy of another broker's disk would pass for that broker's replicas.
			if dirs[dir] {
				return reject(InvalidRegistration, "directory %[2]s belongs to broker %[1]d", b.ID, dir)
			}
		}
	}
	return nil
}

// implicitDirectory returns the broker's only log directory if the metadata has no directory for its replica yet.
// Otherwise it returns nil. A replica whose directory is gone keeps that assignment and stays offline.
func implicitDirectory(p *metadata.Partition, r Registration) *uuid.UUID {
	dir, replica := p.Directory(r.ID)
	assigned := !dir.IsZero() && dir != uuid.Unassigned
	// With several directories, the broker chooses one and reports it.
	if !replica || len(r.LogDirs) != 1 || assigned {
		return nil
	}
	return &r.LogDirs[0]
}

// checkBrokerEpoch rejects a request from an unregistered broker or with a stale broker epoch.
func checkBrokerEpoch(b *metadata.Broker, id int32, epoch int64) error {
	switch {
	case b == nil:
		return reject(StaleBrokerEpoch, "broker %d is not registered", id) // the same error code as Kafka's
	case b.Epoch != epoch:
		return reject(StaleBrokerEpoch, "stale broker epoch %d for broker %d: the current epoch is %d",
			epoch, id, b.Epoch)
	}
	return nil
}

// producerIDBlock is how many producer ids a broker gets at a time.
const producerIDBlock = 1000

// AllocateProducerIDs gives a broker the unused producer IDs [first, first+count). The allocation is committed when it
// returns.
func (c *Controller) AllocateProducerIDs(
	ctx context.Context, broker int32, brokerEpoch int64,
) (first int64, count int, err error) {
	first, err = c.decide(ctx, false, func(img *metadata.Image, _ decisionContext) ([]metadata.Record, int64, error) {
		return allocateProducerIDs(img, broker, brokerEpoch)
	})
	if err != nil {
		return 0, 0, err
	}
	return first, producerIDBlock, nil
}

func allocateProducerIDs(
	img *metadata.Image, broker int32, brokerEpoch int64,
) (records []metadata.Record, first int64, err error) {
	if err := checkBrokerEpoch(img.Broker(broker), broker, brokerEpoch); err != nil {
		return nil, 0, err
	}
	first = img.NextProducerID
	return []metadata.Record{
		&metadata.ProducerIdsRecord{
			BrokerID:       broker,
			BrokerEpoch:    brokerEpoch,
			NextProducerID: first + producerIDBlock,
		},
	}, first, nil
}
