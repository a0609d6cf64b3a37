package controller

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
)

// followConfigs lets the configs of a copy follow the source's, and stores its state and its overrides.
func (d *mirrorDecision) followConfigs(t *metadata.Topic, own *mirrorstate.Topic, source *mirrorstate.SourceTopic, local map[string]string, overrides []string) {
	policy := d.mirror.Policy(overrides)
	after := d.withValid(t.Name, local, own.Follow(source, local, overrides, policy, d.g.now))
	own.Settle(after)
	own.LocalRetention = policy.LocalRetention

	before, touched := d.img.TopicConfigs(t.Name), map[string]bool{}
	for key, value := range after {
		old, set := before[key]
		if !set || old != value {
			touched[key] = true
		}
	}
	d.records = append(d.records, configRecords(topicResource(t.Name), before, after, touched)...)
	d.store(mirrorstate.TopicKey(t.ID), own)
	d.store(mirrorstate.OverridesKey(t.ID), mirrorstate.Overrides{Keys: overrides})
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

// overrideRecords returns the records that must follow a client's changes of one resource's configs. A config that is set on a copy
// becomes an override. One that is removed follows the source again, and never has this cluster's default in between.
func overrideRecords(img *metadata.Image, r metadata.ConfigResource, changed []metadata.Record, g *decisionContext) ([]metadata.Record, error) {
	t := img.Topic(r.Name)
	own := mirrorstate.TopicOf(img, t)
	if r.Type != metadata.ResourceTopic || len(changed) == 0 || own == nil || own.Configs == nil || own.InDrill() {
		return nil, nil
	}
	after, _, err := img.Apply(changed, img.Offset, img.Epoch)
	if err != nil {
		return nil, err
	}
	local, overrides := map[string]string{}, mirrorstate.OverridesOf(img, t)
	maps.Copy(local, after.TopicConfigs(t.Name))
	for _, record := range changed {
		c := record.(*metadata.ConfigRecord)
		overrides = slices.DeleteFunc(overrides, func(key string) bool { return key == c.Name })
		_, copied := own.Configs[c.Name]
		switch {
		case c.Value != nil && slices.Contains(mirrorstate.ConfigKeys(), c.Name):
			overrides = append(overrides, c.Name)
		case c.Value == nil && copied:
			local[c.Name] = img.TopicConfigs(t.Name)[c.Name]
		}
	}
	slices.Sort(overrides)
	d := mirrorDecision{img: after, g: g, mirror: mirrorstate.MirrorOf(img, own.Mirror)}
	d.followConfigs(t, own, &mirrorstate.SourceTopic{Configs: own.Configs, Stale: true}, local, overrides)
	return d.records, nil
}
