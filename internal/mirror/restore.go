package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file has the mirrors of gregor backup restore, whose records a client sends. See mirroring.RestoredTopic.

// restores reports whether the mirror has a backup instead of a source cluster.
func (v *mirrorView) restores() bool { return v.Backup != "" }

func restoreRemedy(name string) string {
	return "if gregor backup restore has stopped, run it again, or remove the topics with gregor mirror delete " + name + " --delete-topics"
}

// beginRestore creates the mirror of a restore and its topics, as far as they do not exist yet.
func (m *Manager) beginRestore(ctx context.Context, c command, existing *link, resp *mirroring.Response) error {
	if existing != nil && existing.view.Load().Backup != c.Definition.Backup {
		return fmt.Errorf("mirror %s already exists", c.Name)
	}
	topics, plan := m.planRestore(c)
	resp.Plan = plan
	change := mirrorstate.Change{Mirror: c.Name, Created: m.o.Now().UnixMilli(), ValidateOnly: !c.Execute || len(plan.Problems) > 0}
	change.Create = &mirrorstate.Mirror{Definition: *c.Definition, Created: change.Created}
	if existing == nil {
		_, err := m.commit(ctx, change)
		if err != nil {
			return err
		}
	}
	_, links, _ := m.current()
	l := links[c.Name]
	if change.ValidateOnly || l == nil || l.view.Load().Closed {
		return nil
	}
	rejected := map[string]string{}
	err := l.commitTopics(ctx, topics, false, rejected)
	for _, name := range slices.Sorted(maps.Keys(rejected)) {
		plan.Problems = append(plan.Problems, fmt.Sprintf("topic %.249q: %s; %s", name, rejected[name], restoreRemedy(c.Name)))
	}
	m.awaitBrokers(ctx, c.Name)
	l.logger.Info("restoring topics from a backup", "backup", c.Definition.Backup, "topics", len(topics))
	return err
}

// planRestore returns the topics that remain to be created, and their conflicts with this cluster.
func (m *Manager) planRestore(c command) (topics []mirrorstate.SourceTopic, _ *mirroring.Plan) {
	img, _, _ := m.current()
	plan := new(mirroring.Plan)
	factor, brokers := int(c.Definition.ReplicationFactor), len(activeBrokers(img))
	for _, t := range c.Restored {
		local := img.Topic(t.Name)
		own := mirrorstate.TopicOf(img, local)
		resumed := own != nil && own.Mirror == c.Name
		err := topic.ValidateName(t.Name)
		switch {
		case err != nil:
		case !mirrorstate.Copyable(t.Name) || !topic.IsRegular(t.Name):
			err = errors.New("an internal topic cannot be restored into a running cluster")
		case own.ReadOnly() && !resumed:
			err = fmt.Errorf("it already exists, and belongs to mirror %s; see gregor mirror describe %[1]s", own.Mirror)
		case local != nil && !resumed:
			err = errors.New("it already exists; restore it under another name with --suffix")
		}
		if err != nil {
			plan.Problems = append(plan.Problems, fmt.Sprintf("topic %.249q: %v", t.Name, err))
		}
		if !resumed {
			topics = append(topics, restoredTopic(t, brokers))
		}
		plan.Topics = append(plan.Topics, mirroring.PlannedTopic{Name: t.Name, Partitions: len(t.Epochs), Existing: resumed})
	}
	if factor > brokers {
		plan.Problems = append(plan.Problems, fmt.Sprintf("the replication factor is %d, but this cluster has %d running brokers", factor, brokers))
	}
	return topics, plan
}

// restoredTopic returns what the controller needs to create a topic. Of the inherited configs it has only those that a copy has.
func restoredTopic(t mirroring.RestoredTopic, brokers int) mirrorstate.SourceTopic {
	configs := maps.Clone(t.Configs)
	maps.DeleteFunc(configs, func(key, _ string) bool {
		_, inherited := t.Inherited[key]
		return inherited && !slices.Contains(mirrorstate.ConfigKeys(), key)
	})
	return mirrorstate.SourceTopic{
		Name: t.Name, Epochs: t.Epochs, Configs: configs, Handover: mirrorstate.HandoverOf(t.Inherited, nil),
		ReplicasMin: int16(min(max(t.Replicas, 0), brokers)),
	}
}

// checkAction rejects the actions that do not apply to this kind of mirror.
func (l *link) checkAction(action mirroring.Action) error {
	v := l.view.Load()
	ofRestores := []mirroring.Action{mirroring.Describe, mirroring.Append, mirroring.Failover, mirroring.Delete}
	switch {
	case v.restores() && !slices.Contains(ofRestores, action):
		return fmt.Errorf("mirror %s restores backup %.300q; %s", l.name, v.Backup, restoreRemedy(l.name))
	case !v.restores() && action == mirroring.Append:
		return fmt.Errorf("mirror %s copies another cluster, and takes no records from clients", l.name)
	}
	return nil
}

func (l *link) appendRestored(ctx context.Context, b *mirroring.Batches) (*mirroring.Appended, error) {
	if b == nil {
		return nil, errors.New("the request has no batches")
	}
	id := topic.Partition{Topic: b.Topic, Partition: b.Partition}
	p, ok := l.view.Load().find(id)
	if !ok || p.state.State != mirroring.Mirroring {
		return nil, fmt.Errorf("partition %.260q is not being restored; its topic was deleted or promoted", id)
	}
	hosted := l.hosted(p)
	if hosted == nil {
		return &mirroring.Appended{Retry: replica.ErrNotLeaderOrFollower.Error()}, nil
	}
	end, err := hosted.AppendRestored(ctx, b)
	_, failed := errors.AsType[*replica.MirrorFailure](err)
	switch {
	case failed:
		return nil, fmt.Errorf("%v: %w; begin again after gregor mirror delete %s --delete-topics", id, err, l.name)
	case err != nil:
		return &mirroring.Appended{Retry: err.Error()}, nil
	}
	return &mirroring.Appended{End: end}, nil
}

// restoreFindings reports the topics that are not complete yet. Only the coordinator has any.
func (l *link) restoreFindings(v *mirrorView) []finding {
	incomplete := slices.DeleteFunc(slices.Clone(v.topics), func(t *topicView) bool { return !t.state.ReadOnly() })
	if v.coordinator != l.m.o.NodeID || len(incomplete) == 0 {
		return nil
	}
	cause := fmt.Sprintf("topics that are incomplete and read-only while they are restored from backup %.300q: %d, the first is %s",
		v.Backup, len(incomplete), incomplete[0].Name)
	return []finding{{problem.RestoreIncomplete.New(cause, restoreRemedy(l.name)), true}}
}
