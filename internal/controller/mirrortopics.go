package controller

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A topicSync brings the copies of a mirror's topics up to date.
type topicSync struct {
	*mirrorDecision
	cluster mirrorstate.Cluster
	names   topicNames
	ids     map[uuid.UUID]bool // of the topics created so far
	random  *rand.ChaCha8
	place   *placer
	memory  capacity

	defaults topicDefaults
}

func (d *mirrorDecision) sync(topics []mirrorstate.SourceTopic, adopt bool) error {
	if d.mirror.Closed {
		return fmt.Errorf("mirror %s is promoted", d.name)
	}
	if err := mirrorstate.CheckBrokers(d.img); err != nil {
		return err
	}
	s := topicSync{
		mirrorDecision: d,
		cluster:        mirrorstate.ClusterOf(d.img),
		names:          newTopicNames(nil),
		ids:            map[uuid.UUID]bool{},
		random:         d.g.source(),
		defaults:       newTopicDefaults(d.img, &d.g.Rules),
	}
	s.place = newPlacer(d.img, rand.New(s.random), d.g.sessions.unwritable()...)
	s.memory = capacity{img: d.img}
	if d.g.IgnoresCase {
		s.names.foldCase(d.img)
	}
	for i := range topics {
		t := &topics[i]
		kept := len(d.records)
		s.names.count[t.Name]++
		if err := s.topic(t, adopt); err != nil {
			// A rejected topic must leave none of its records in the batch.
			d.records = d.records[:kept]
			d.rejected[i] = err.Error()
		}
	}
	return nil
}

// sourceEpochMax leaves room for the margin and for elections.
const sourceEpochMax = math.MaxInt32 - 10_000_000

func (s *topicSync) topic(t *mirrorstate.SourceTopic, adopt bool) error {
	local := s.img.Topic(t.Name)
	switch {
	case len(t.Epochs) == 0 || len(t.Epochs) > recordsMax:
		return fmt.Errorf("it has %d partitions: want 1 to %d", len(t.Epochs), recordsMax)
	case slices.Max(t.Epochs) > sourceEpochMax:
		return fmt.Errorf("its leader epoch %d is too high", slices.Max(t.Epochs))
	case s.names.count[t.Name] > 1 || s.ids[t.ID] || !mirrorstate.Copyable(t.Name):
		return errors.New("it is listed twice, or describes the source itself")
	}
	if err := mirrorstate.Conflict(s.img, s.name, t, adopt); err != nil {
		return err
	}
	if t.Name == topic.Schemas && s.createsSchemas(t, local) {
		return s.createSchemas(t, local)
	}
	if local == nil {
		return s.create(t)
	}
	own := mirrorstate.TopicOf(s.img, local)
	if own != nil && own.Mirror == s.name {
		promoted := own.State != mirroring.Mirroring // it no longer follows the source
		restored := s.mirror.Backup != ""            // it got all its partitions and configs when it was created
		if promoted || restored {
			return nil
		}
	}
	adopts := !own.ReadOnly()
	if adopts {
		own = &mirrorstate.Topic{
			Mirror:  s.name,
			State:   mirroring.Mirroring,
			Since:   s.g.now.UnixMilli(),
			Adopted: true,
			Unset:   unsetKeys(s.img, local),
		}
		s.records = forgetPartitions(s.records, s.img, local)
	}
	s.prepareSchemas(t.Name)
	s.followConfigs(local, own, t, chosenConfigs(s.img, topicResource(t.Name)), mirrorstate.OverridesOf(s.img, local))
	for n, p := range local.Partitions[:min(len(local.Partitions), len(t.Epochs))] {
		// The epoch stays above those in the copied batches, because clients stall or skip records if it decreases.
		epoch := mirrorstate.EpochFor(p.LeaderEpoch, t.Epochs[n])
		if adopts { // a new epoch ends the writes that are in progress
			epoch = max(epoch, p.LeaderEpoch+1)
		}
		s.raiseEpoch(local, int32(n), epoch)
	}
	if len(t.Epochs) <= len(local.Partitions) {
		return nil
	}
	added, err := addPartitions(s.img, PartitionsIncrease{Topic: t.Name, Count: int32(len(t.Epochs))}, s.place)
	if err != nil {
		return err
	}
	return s.addNew(t, added)
}

// createsSchemas reports whether the copy of _schemas must be created. local is this cluster's _schemas, or nil.
func (s *topicSync) createsSchemas(source *mirrorstate.SourceTopic, local *metadata.Topic) bool {
	if local == nil {
		return true
	}
	// A local topic with another ID is in the way. It may be replaced only if the registry has not used it.
	return local.ID != source.ID && mirrorstate.IsUnusedSchemas(s.img, local)
}

func topicResource(name string) metadata.ConfigResource {
	return metadata.ConfigResource{Type: metadata.ResourceTopic, Name: name}
}

func (s *topicSync) create(t *mirrorstate.SourceTopic) error {
	if err := s.names.check(s.img, t.Name); err != nil {
		return err
	}
	id := t.ID
	if id.IsZero() {
		// The source has no topic IDs.
		id = uuid.From(s.random)
	}
	factor := max(s.defaults.factor, t.ReplicasMin)
	if s.mirror.ReplicationFactor > 0 {
		factor = s.mirror.ReplicationFactor
	}
	configs := map[string]*string{}
	initial := s.withValid(t.Name, nil, t.Configs)
	followed := t.Configs
	if s.mirror.Backup != "" {
		// A restore takes all configs of the backup once, and has no source to follow afterwards.
		initial = t.Configs
		followed = nil
	}
	for key, value := range initial {
		configs[key] = &value
	}
	created := NewTopic{Name: t.Name, Partitions: int32(len(t.Epochs)), ReplicationFactor: factor, Configs: configs}
	records, _, err := createTopic(s.img, created, id, s.place, s.defaults.minISR, &s.g.Rules)
	if s.mirror.ReplicationFactor <= 0 {
		records = append(records, s.defaults.growLater(t.Name, factor)...)
	}
	if err == nil {
		err = s.addNew(t, records)
	}
	if err != nil {
		return err
	}
	s.store(mirrorstate.TopicKey(id), mirrorstate.Topic{
		Mirror:         s.name,
		State:          mirroring.Mirroring,
		Since:          s.g.now.UnixMilli(),
		OwnID:          t.ID.IsZero(),
		LocalRetention: s.mirror.LocalRetention,
		Configs:        followed,
		Handover:       t.Handover,
	})
	// The kept logs of a deleted topic with this ID can no longer be undeleted, because the ID is in use again.
	s.records = append(s.records, releaseID(s.img, id)...)
	s.names.add(t.Name)
	s.ids[id] = true
	return nil
}

// addNew adds the records of new partitions, with the epochs of a mirror.
func (s *topicSync) addNew(t *mirrorstate.SourceTopic, records []metadata.Record) error {
	for _, r := range records {
		if p, ok := r.(*metadata.PartitionRecord); ok {
			// s.cluster has the epochs of deleted topics, which a broker that has missed the deletion may still hold.
			p.LeaderEpoch = max(mirrorstate.EpochFor(0, t.Epochs[p.PartitionID]), s.cluster.LeaderEpoch)
			p.PartitionEpoch = s.cluster.PartitionEpoch
		}
	}
	if err := s.memory.admit(t.Name, records); err != nil {
		return err
	}
	s.records = append(s.records, records...)
	return s.g.checkRoom(t.Name, len(s.records))
}

// raiseEpoch gives a partition a higher leader epoch. That takes a PartitionRecord, because a PartitionChangeRecord can
// only add one.
func (d *mirrorDecision) raiseEpoch(t *metadata.Topic, n, epoch int32) {
	p := t.Partitions[n]
	if epoch <= p.LeaderEpoch {
		return
	}
	r := p.Record(t.ID, n)
	r.LeaderEpoch = epoch
	r.PartitionEpoch = p.PartitionEpoch + 1
	// The skipped epochs have no election, so they count as clean. Otherwise a follower with records of an earlier
	// epoch could not tell that the leader has inherited them.
	if len(p.Replicas) > 1 && p.RecoveryState == metadata.Recovered {
		r.CleanEpochs += epoch - p.LeaderEpoch
	}
	d.records = append(d.records, r)
}

// ownTopic returns a topic of the mirror with its state, or nil.
func (d *mirrorDecision) ownTopic(id uuid.UUID) (*metadata.Topic, *mirrorstate.Topic) {
	t := d.img.TopicByID(id)
	if s := mirrorstate.TopicOf(d.img, t); s != nil && s.Mirror == d.name {
		return t, s
	}
	return nil, nil
}

// promote ends the copying of topics in a new leader epoch. Their leaders then write markers, and report PromotedAt.
func (d *mirrorDecision) promote(p *mirrorstate.Promotion) error {
	var configs []metadata.Record
	for _, id := range slices.Compact(slices.SortedFunc(slices.Values(p.Topics), uuid.Compare)) {
		t, s := d.ownTopic(id)
		if s.InDrill() {
			// The end of the drill would undo this promotion.
			return mirrorstate.DrillError(d.name)
		}
		if s == nil {
			continue
		}
		configs = append(configs, d.handOver(t, s, p.Defaults)...)
		if s.State == mirroring.Mirroring {
			d.promoteTopic(t, s, p.Planned)
		} else {
			d.store(mirrorstate.TopicKey(id), s)
		}
	}
	if err := d.addConfigs(configs); err != nil {
		return err
	}
	if p.Close {
		d.mirror.Closed = true
		d.store(mirrorstate.MirrorKey(d.name), d.mirror)
	}
	return nil
}

func (d *mirrorDecision) promoteTopic(t *metadata.Topic, s *mirrorstate.Topic, planned bool) {
	s.State = mirroring.Promoting
	s.Planned = planned
	for _, partition := range t.Partitions {
		// All partitions get the same epoch, so that one number tells the local records from the copied ones.
		s.Epoch = max(s.Epoch, partition.LeaderEpoch+1)
	}
	d.store(mirrorstate.TopicKey(t.ID), s)
	d.prepareSchemas(t.Name)
	d.recordSchemasFailover(t, s)
	for n := range t.Partitions {
		d.raiseEpoch(t, int32(n), s.Epoch)
	}
}
