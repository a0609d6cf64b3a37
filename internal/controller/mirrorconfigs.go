package controller

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
)

// followConfigs lets the configs of a copy follow the source's, and stores its state and its overrides.
func (d *mirrorDecision) followConfigs(
	t *metadata.Topic,
	own *mirrorstate.Topic,
	source *mirrorstate.SourceTopic,
	local map[string]string,
	overrides []string,
) {
	policy := d.mirror.Policy(overrides)
	after := d.withValid(t.Name, local, own.Follow(source, local, overrides, policy, d.g.now))
	own.Settle(after)
	own.LocalRetention = policy.LocalRetention
	d.records = append(d.records, d.configChanges(t, after)...)
	d.store(mirrorstate.TopicKey(t.ID), own)
	d.store(mirrorstate.OverridesKey(t.ID), mirrorstate.Overrides{Keys: overrides})
}

// configChanges returns the records that give a topic exactly these configs.
func (d *mirrorDecision) configChanges(t *metadata.Topic, after map[string]string) []metadata.Record {
	before := chosenConfigs(d.img, topicResource(t.Name))
	touched := map[string]bool{}
	for key := range before {
		_, stays := after[key]
		touched[key] = !stays
	}
	for key, value := range after {
		old, set := before[key]
		touched[key] = !set || old != value
	}
	maps.DeleteFunc(touched, func(_ string, changed bool) bool { return !changed })
	return configRecords(topicResource(t.Name), before, after, touched)
}

// handOver returns the records that give a topic its configs for the time after the promotion, and updates s. The
// caller must store s.
func (d *mirrorDecision) handOver(
	t *metadata.Topic, s *mirrorstate.Topic, defaults mirrorstate.Defaults,
) []metadata.Record {
	if s.Handover.IsZero() {
		return nil
	}
	after, _ := mirrorstate.PromotedConfigs(d.img, t, defaults)
	// If a default contradicts a config of the topic, no config is removed.
	if d.g.validate(topicResource(t.Name), after) != nil {
		after = d.withValid(t.Name, chosenConfigs(d.img, topicResource(t.Name)), after)
	}
	s.Handover.Deferred = nil
	if defaults.Complete { // otherwise a repetition of the command can do the rest
		s.Handover.Inherited = nil
		s.Unset = nil
	}
	return d.configChanges(t, after)
}

// addConfigs adds changes of topic configs, and the partition changes that follow from them. Those must see the leader
// epochs that the decision has raised.
func (d *mirrorDecision) addConfigs(configs []metadata.Record) error {
	if len(configs) == 0 {
		return nil
	}
	img, _, err := d.img.Apply(d.records, d.img.Offset, d.img.Epoch)
	if err != nil {
		return err
	}
	all, err := withDefaultMinISRs(img, configs, &d.g.Rules)
	d.records = append(d.records, all...)
	return err
}

// unsetKeys returns the ConfigKeys that a topic does not have.
func unsetKeys(img *metadata.Image, t *metadata.Topic) []string {
	return slices.DeleteFunc(mirrorstate.ConfigKeys(), func(key string) bool {
		_, set := img.TopicConfigs(t.Name)[key]
		return set
	})
}

// withValid returns a topic's configs with those changes that this cluster accepts.
func (d *mirrorDecision) withValid(name string, local, changes map[string]string) map[string]string {
	with := func(more map[string]string) (merged map[string]string, valid bool) {
		merged = map[string]string{}
		maps.Copy(merged, local)
		maps.Copy(merged, more)
		return merged, len(more) == 0 || d.g.validate(topicResource(name), merged) == nil
	}
	if all, valid := with(changes); valid {
		return all
	}
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		if next, valid := with(map[string]string{key: changes[key]}); valid {
			local = next
		}
	}
	return local
}

// overrideRecords returns the records that must follow a client's changes of one resource's configs. A config that is
// set on a copy becomes an override. One that is removed follows the source again, and never has this cluster's default
// in between.
func overrideRecords(
	img *metadata.Image, r metadata.ConfigResource, changed []metadata.Record, g *decisionContext,
) ([]metadata.Record, error) {
	t := img.Topic(r.Name)
	own := mirrorstate.TopicOf(img, t)
	followsSource := own != nil && own.State == mirroring.Mirroring && own.Configs != nil
	if r.Type != metadata.ResourceTopic || len(changed) == 0 || !followsSource {
		return nil, nil
	}
	after, _, err := img.Apply(changed, img.Offset, img.Epoch)
	if err != nil {
		return nil, err
	}
	local := map[string]string{}
	overrides := mirrorstate.OverridesOf(img, t)
	maps.Copy(local, chosenConfigs(after, r))
	for _, record := range changed {
		c := record.(*metadata.ConfigRecord)
		overrides = slices.DeleteFunc(overrides, func(key string) bool { return key == c.Name })
		_, copied := own.Configs[c.Name]
		switch {
		case c.Value != nil && slices.Contains(mirrorstate.ConfigKeys(), c.Name):
			overrides = append(overrides, c.Name)
		case c.Value == nil && copied:
			// Keep the old value until it follows the source. This cluster's default could delete records meanwhile.
			local[c.Name] = img.TopicConfigs(t.Name)[c.Name]
		}
	}
	slices.Sort(overrides)
	d := mirrorDecision{img: after, g: g, mirror: mirrorstate.MirrorOf(img, own.Mirror)}
	source := &mirrorstate.SourceTopic{Configs: own.Configs, Handover: own.Handover, Stale: true}
	d.followConfigs(t, own, source, local, overrides)
	return d.records, nil
}
