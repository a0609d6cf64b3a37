package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// configInterval is how often the configs of all topics are read.
const configInterval = 30 * time.Second

// A discovery is the state of the search for new topics, partitions and configs.
type discovery struct {
	turn        chan struct{} // full during a round; guards configsRead
	configsRead time.Time

	// mu is never held during another call.
	mu struct {
		sync.Mutex
		discovered
	}
}

// A discovered is the result of the latest round.
type discovered struct {
	contact      int64
	err          error
	failingSince time.Time
	skipped      map[string]string // why a selected topic is not copied or not up to date, by name
	hasSchemas   bool              // the source has a schema registry's topic with records, and the mirror does not select it
	validated    map[string]bool   // the topics with schema validation at the source
}

func (d *discovery) result() discovered {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.discovered
}

func (d *discovery) store(r discovered) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.discovered = r
}

// coordinates reports whether this broker must do the work for the whole mirror now.
func (l *link) coordinates(v *mirrorView) bool {
	return v.coordinator == l.m.o.NodeID && !v.Paused && !v.Closed
}

func (l *link) discoverIfCoordinator() {
	if !l.coordinates(l.view.Load()) {
		l.discovery.store(discovered{contact: l.discovery.result().contact})
		return
	}
	before := l.discovery.result()
	now := l.discover(l.ctx, discoverOptions{})
	if now.err != nil && before.err == nil && l.ctx.Err() == nil {
		l.logger.Warn("cannot look for new topics at the source; retrying", "err", now.err)
	}
	for name, reason := range now.skipped {
		if before.skipped[name] != reason {
			l.logger.Warn("cannot mirror a topic of the source", "topic", name, "reason", reason)
		}
	}
}

type discoverOptions struct {
	allConfigs bool // read the configs even if that is not due
	adopt      bool // see mirrorstate.Change.Adopt

	retry map[string]string // the topics that the previous round has skipped
}

// discover creates or updates the copies of the selected topics.
func (l *link) discover(ctx context.Context, o discoverOptions) discovered {
	d := &l.discovery
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return discovered{err: fmt.Errorf("an earlier request to the source has not ended: %w", ctx.Err())}
	}
	r, began := d.result(), time.Now()
	o.allConfigs = o.allConfigs || began.Sub(d.configsRead) >= configInterval
	md, err := l.cluster.Metadata(ctx, nil)
	if err == nil {
		err = l.view.Load().checkCluster(md)
	}
	if err == nil {
		o.retry, r.contact, r.skipped = r.skipped, began.UnixMilli(), map[string]string{}
		r.hasSchemas = l.hasUnselectedSchemas(ctx, md)
		errAbsences := l.followAbsences(ctx, md) // first, so that mirrorstate.OldestPresent tells new topics from earlier ones
		err = errors.Join(errAbsences, l.syncTopics(ctx, md, o, &r))
	}
	r.err = err
	switch {
	case err == nil:
		r.failingSince = time.Time{}
	case r.failingSince.IsZero():
		r.failingSince = began
	}
	if err == nil && o.allConfigs {
		d.configsRead = began
	}
	d.store(r)
	return r
}

// hasUnselectedSchemas returns discovered.hasSchemas. A topic whose end is unknown counts as having records.
func (l *link) hasUnselectedSchemas(ctx context.Context, md *source.Metadata) bool {
	if md.Topics[topic.Schemas] == nil || l.view.Load().selection.Topic(topic.Schemas) {
		return false
	}
	id := topic.Partition{Topic: topic.Schemas}
	return l.cluster.Offsets(ctx, md, []topic.Partition{id}, source.HighWatermark)[id].Offset != 0
}

// selected returns the topics of the source that a mirror selects, sorted by name.
func selected(md *source.Metadata, selection mirroring.Selection) (list []*source.Topic) {
	for _, name := range slices.Sorted(maps.Keys(md.Topics)) {
		if mirrorstate.Selects(selection, name) {
			list = append(list, md.Topics[name])
		}
	}
	return list
}

// sourceTopic returns what the controller needs to know about a topic.
func sourceTopic(t *source.Topic, configs map[string]string) mirrorstate.SourceTopic {
	s := mirrorstate.SourceTopic{Name: t.Name, ID: t.ID, Configs: map[string]string{}}
	for _, p := range t.Partitions {
		s.Epochs = append(s.Epochs, p.Epoch)
	}
	for _, key := range mirrorstate.ConfigKeys() {
		if value, ok := configs[key]; ok && len(value) <= mirrorstate.ConfigValueMax {
			s.Configs[key] = value
		}
	}
	return s
}

// isBehind reports whether a copy lacks partitions, needs higher leader epochs, or is not of this topic.
func (t *topicView) isBehind(s *source.Topic) bool {
	if len(s.Partitions) > len(t.Partitions) || !t.state.OwnID && s.ID != t.ID {
		return true
	}
	for i, p := range s.Partitions {
		if own := t.Partitions[i].LeaderEpoch; mirrorstate.EpochFor(own, p.Epoch) != own {
			return true
		}
	}
	return false
}

// lacksConfigs reports whether the source's configs have changed, or a copy has to take one over.
func (t *topicView) lacksConfigs(s *mirrorstate.SourceTopic) bool {
	trial := *t.state
	changed := !maps.Equal(s.Configs, t.state.Configs) || !s.Handover.Equal(t.state.Handover)
	return changed || len(trial.Follow(s, t.configs, t.overrides, t.policy, time.Now())) > 0
}

// candidates returns the topics whose copies may need a change. A topic that has a copy is followed even if it is no longer selected.
func (l *link) candidates(md *source.Metadata, o discoverOptions, skipped map[string]string) (list []*source.Topic) {
	v := l.view.Load()
	img, _, _ := l.m.current()
	for _, name := range slices.Sorted(maps.Keys(md.Topics)) {
		t, local := md.Topics[name], v.byName[name]
		switch {
		case t.Err != nil, local == nil && !mirrorstate.Selects(v.selection, name):
		case local != nil && local.state.State != mirroring.Mirroring:
		case local == nil || o.allConfigs || o.retry[name] != "" || local.isBehind(t):
			err := mirrorstate.Conflict(img, l.name, new(sourceTopic(t, nil)), o.adopt)
			if err == nil {
				list = append(list, t)
			} else if local == nil { // the status of a copy shows the cause
				skipped[name] = err.Error()
			}
		}
	}
	return list
}

func (l *link) syncTopics(ctx context.Context, md *source.Metadata, o discoverOptions, r *discovered) error {
	candidates := l.candidates(md, o, r.skipped)
	if len(candidates) == 0 {
		return nil
	}
	configs, err := l.cluster.Configs(ctx, namesOf(candidates))
	if err != nil {
		return err
	}
	if o.allConfigs {
		r.validated = map[string]bool{}
		for name, c := range configs {
			r.validated[name] = config.SchemaValidationKey(c.Values) != ""
		}
	}
	var changed []mirrorstate.SourceTopic
	for _, t := range candidates {
		local, c := l.view.Load().byName[t.Name], configs[t.Name]
		if c.Err != nil && !errors.Is(c.Err, source.ErrUnknownTopic) {
			r.skipped[t.Name] = fmt.Sprintf("cannot read its configs: %v", c.Err)
		}
		if c.Err != nil && local == nil {
			continue // the defaults could delete or compact the wrong records
		}
		stale := c.Err != nil || local != nil && md.IsRescue()
		handover := mirrorstate.HandoverOf(c.Values, c.Overrides)
		if stale {
			c.Values = local.state.Configs
			handover = local.state.Handover
		}
		s := sourceTopic(t, c.Values)
		s.Handover = handover
		s.Stale = stale
		if !slices.Contains(c.Overrides, mirrorstate.DeadLettersKey) && (local == nil || local.state.Configs[mirrorstate.DeadLettersKey] == "") {
			delete(s.Configs, mirrorstate.DeadLettersKey)
		}
		if local == nil || local.isBehind(t) || local.lacksConfigs(&s) {
			changed = append(changed, s)
		}
	}
	return l.commitTopics(ctx, changed, o.adopt, r.skipped)
}

func namesOf(topics []*source.Topic) (names []string) {
	for _, t := range topics {
		names = append(names, t.Name)
	}
	return names
}

// commitTopics sends topics to the controller, in changes of limited size.
func (l *link) commitTopics(ctx context.Context, topics []mirrorstate.SourceTopic, adopt bool, skipped map[string]string) error {
	for len(topics) > 0 {
		n := 0
		for records := 0; n < len(topics) && records < changesMax; n++ {
			records += 2 + len(topics[n].Epochs) + len(topics[n].Configs)
		}
		result, err := l.commit(ctx, mirrorstate.Change{Sync: topics[:n], Adopt: adopt})
		if err != nil {
			return err
		}
		for i, t := range topics[:n] {
			if reason, rejected := result.Rejected[i]; rejected {
				skipped[t.Name] = reason
			}
		}
		topics = topics[n:]
	}
	return nil
}
