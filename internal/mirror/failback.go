package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// wouldAdopt reports whether a mirror would take over a local topic.
func wouldAdopt(img *metadata.Image, mirror string, t *source.Topic) bool {
	local := img.Topic(t.Name)
	own := mirrorstate.TopicOf(img, local)
	sameTopic := local != nil && local.ID == t.ID
	ofThisMirror := own != nil && own.Mirror == mirror
	return sameTopic && !own.ReadOnly() && !ofThisMirror
}

// checkFailback checks the partitions that this broker leads and that a mirror would take over.
func (m *Manager) checkFailback(ctx context.Context, cluster *source.Cluster, name string, d *mirroring.Definition) error {
	selection, errSelection := d.Selection()
	md, err := cluster.Metadata(ctx, nil)
	if err := cmp.Or(errSelection, err); err != nil {
		return err
	}
	img, _, _ := m.current()
	topics := slices.DeleteFunc(selected(md, selection), func(t *source.Topic) bool { return !wouldAdopt(img, name, t) })
	if err := checkSourceDrill(ctx, cluster, topics); err != nil {
		return err
	}
	configs, err := cluster.Configs(ctx, namesOf(topics))
	if err != nil {
		return err
	}
	var led []*replica.Partition
	var ids []topic.Partition
	for _, t := range topics {
		hosted := m.o.Replicas.TopicByID(t.ID)
		if hosted == nil {
			continue
		}
		for p := range hosted.Partitions {
			if p.State().Leading && int(p.ID().Partition) < len(t.Partitions) {
				led, ids = append(led, p), append(ids, p.ID())
			}
		}
	}
	starts := cluster.Offsets(ctx, md, ids, source.Start)
	for _, p := range led {
		overrides := mirrorstate.OverridesOf(img, img.Topic(p.ID().Topic))
		theirs := maps.Clone(configs[p.ID().Topic].Values)
		maps.DeleteFunc(theirs, func(key, _ string) bool { return slices.Contains(overrides, key) })
		policy := (&mirrorstate.Mirror{Definition: *d}).Policy(overrides)
		err := checkAdoption(p, m.o.Config().Topic(img.TopicConfigs(p.ID().Topic)).Retention(), theirs)
		if err == nil && policy.FollowsStart && policy.Delay == 0 {
			err = checkSourceStart(p, starts[p.ID()], theirs)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkSourceDrill rejects a failback from a standby that is only in a drill, because it would stop the real producers.
func checkSourceDrill(ctx context.Context, cluster *source.Cluster, topics []*source.Topic) error {
	if len(topics) == 0 {
		return nil
	}
	resp, err := cluster.Mirrors(ctx, mirroring.Request{Action: mirroring.Copies})
	for _, t := range topics {
		if resp != nil && slices.Contains(resp.Drilled, t.Name) {
			return fmt.Errorf("topic %s is in a drill at the source, which needs no failback; run gregor mirror drill --end there", t.Name)
		}
	}
	return err
}

// checkSourceStart rejects a partition that would lose records within their retention at once, by following the source's log start offset.
// One that has no offset in common with the source fails later, and keeps its records.
func checkSourceStart(p *replica.Partition, start source.Offset, configs map[string]string) error {
	if start.Err != nil {
		return fmt.Errorf("cannot read the log start offset of %v at the source: %w", p.ID(), start.Err)
	}
	o := offsetsOf(p)
	retained := retainedFrom(p, configs)
	if retained < start.Offset && start.Offset < o.End {
		return fmt.Errorf("the source has deleted the offsets %d to %d of %v, so the failback would delete them here; "+
			"use a --delay above 0 to keep them for that long, or delete them here first", retained, start.Offset-1, p.ID())
	}
	return nil
}

// checkAdoption rejects a partition that has an open transaction, because its producer could still commit although the source
// decides what becomes of its records. It also rejects one whose records the source's configs would delete earlier.
func checkAdoption(p *replica.Partition, own config.Retention, configs map[string]string) error {
	_, _, err := p.LeaderLog()
	if err != nil {
		return nil // its leader checks it
	}
	if open := p.OpenTransactions(); len(open) > 0 {
		return fmt.Errorf("%v has an open transaction of producer %d on this cluster; stop that producer, and wait until the transaction "+
			"times out (gregor transactions list)", p.ID(), open[0].ProducerID)
	}
	next := maps.Clone(own)
	maps.Copy(next, configs)
	changes := own.ShortenedBy(next)
	if len(changes) == 0 {
		return nil
	}
	key := changes[0].Key
	return fmt.Errorf("topic %s has %s=%s here, but %.100s at the source, so the failback would delete records that this cluster keeps; "+
		"make the two equal", p.ID().Topic, key, own[key], next[key])
}
