package undelete

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file notices the changes of settings that delete more records, and keeps the former settings in effect for the
// logs. Each broker does that for itself, because only it knows its configuration file.

// Settings is the part of settings.Settings that a Keeper uses.
type Settings interface {
	Now() *config.Broker
	Hold(config.Defaults)
	// LogConfig returns what the logs of a topic apply, and RequestedLogConfig what they would apply without Extend.
	LogConfig(img *metadata.Image, topicName string) commitlog.Config
	RequestedLogConfig(img *metadata.Image, topicName string) commitlog.Config
	ConfigureTopic(*metadata.Image, *metadata.Topic)
}

// formerSettings is the state of this file.
type formerSettings struct {
	view atomic.Pointer[formerView] // never nil
	mu   sync.Mutex                 // held from reading view until the logs have the configs of its successor
}

// A formerView is never modified.
type formerView struct {
	ownership.FormerSettings
	// The settings that the next change is compared with. They are nil before LoadFormer.
	image  *metadata.Image
	config *config.Broker
	hidden undeletestate.HiddenList // of image
}

// requested returns the settings of a topic without a Shortening.
func (v *formerView) requested(name string) config.Retention {
	return v.config.Topic(v.image.TopicConfigs(name)).Retention()
}

// keepingHidden returns the settings that keep a topic's hidden records, or nil if none is in its grace period.
func (v *formerView) keepingHidden(t *metadata.Topic) (former config.Retention) {
	partitions := v.hidden.Topics[t.ID]
	for _, n := range slices.Sorted(maps.Keys(partitions)) {
		if h := partitions[n]; h.Kept() && !maps.Equal(former, h.Former) {
			former = former.Merged(h.Former)
		}
	}
	return former
}

// shortening returns the Shortening of a topic, or nil.
func (v *formerView) shortening(t *metadata.Topic) *ownership.Shortening {
	if s := v.Topics[t.Name]; s != nil && s.TopicID == t.ID {
		return s
	}
	return nil
}

// former returns the settings from before the changes that concern a topic, or nil.
func (v *formerView) former(t *metadata.Topic) config.Retention {
	// The hidden records may be those of an earlier change.
	former := v.keepingHidden(t)
	if s := v.shortening(t); s != nil {
		return former.Merged(s.Former)
	}
	return former
}

// Former returns what the log directories must store, so that a restart changes nothing.
func (k *Keeper) Former() ownership.FormerSettings { return k.former.view.Load().FormerSettings }

// Extend returns the configuration with which the logs of a topic keep the records that only a change to c deletes.
// The cleanup policy stays that of c, because it also decides which requests a log accepts.
func (k *Keeper) Extend(t *metadata.Topic, c commitlog.Config) commitlog.Config {
	v := k.former.view.Load()
	former := v.former(t)
	if former == nil {
		return c
	}
	// Local retention deletes only what the tier has.
	c.LocalRetentionMs, c.LocalRetentionBytes = c.LocalRetention()
	ms, bytes := former.EffectiveLimits()
	c.RetentionMs = config.HigherLimit(c.RetentionMs, ms)
	c.RetentionBytes = config.HigherLimit(c.RetentionBytes, bytes)
	if s := v.shortening(t); s != nil && s.CompactionFrom != 0 {
		c.MinCompactionLagMs = commitlog.NeverCompact
	}
	return c
}

// LoadFormer compares the settings with those that the log directories were last used with, or with nothing if last is
// nil. foreign means that another program has used them instead. It must run after the logs are loaded, and before
// retention and compaction start.
func (k *Keeper) LoadFormer(img *metadata.Image, last *ownership.Applied, foreign bool) {
	v := &formerView{image: img, config: k.o.Settings.Now(), hidden: undeletestate.HiddenList{}.At(img)}
	k.isNew = last == nil
	k.holdAbsent(v, last, foreign)
	v.Topics = map[string]*ownership.Shortening{}
	if last != nil {
		for t := range img.Topics() {
			k.compare(v, t, last.Former.Topics[t.Name], last.RetentionOf(t.Name))
		}
	}
	k.former.mu.Lock()
	k.publish(v)
	k.former.mu.Unlock()
	k.logUnset()
	if last == nil || !maps.Equal(last.Default.Configs, v.requested("")) || !maps.Equal(last.Given, v.config.GivenRetention()) {
		k.o.StoreFormer()
	}
}

// Notice compares the settings of a delta with the previous ones. The broker's settings must have the delta's dynamic
// configs, and the logs must not have them yet.
func (k *Keeper) Notice(d *metadata.Delta) {
	k.former.mu.Lock()
	defer k.former.mu.Unlock()
	before := k.former.view.Load()
	v := *before
	v.image = d.After
	v.config = k.o.Settings.Now()
	v.hidden = before.hidden.At(d.After)
	if k.gainsReplica(d) {
		defer k.askPeersSoon()
	}
	if len(d.Configs) == 0 {
		k.former.view.Store(&v)
		return
	}
	k.releaseUnneeded(&v)
	v.Topics = maps.Clone(before.Topics)
	for _, t := range changedTopics(d, before, &v) {
		if old := before.image.Topic(t.Name); old != nil && old.ID == t.ID {
			k.compare(&v, t, before.Topics[t.Name], before.requested(t.Name))
		}
	}
	k.publish(&v)
}

// changedTopics returns the topics whose settings may differ between two views.
func changedTopics(d *metadata.Delta, before, after *formerView) (list []*metadata.Topic) {
	// No topic has the empty name, so this compares the defaults.
	if !maps.Equal(before.requested(""), after.requested("")) {
		return slices.Collect(after.image.Topics())
	}
	for _, r := range d.Configs {
		if t := after.image.Topic(r.Name); r.Type == metadata.ResourceTopic && t != nil {
			list = append(list, t)
		}
	}
	return list
}

// compare updates the Shortening of a topic in v, which is not published yet. earlier is the one that it had with the
// previous settings, if any.
func (k *Keeper) compare(v *formerView, t *metadata.Topic, earlier *ownership.Shortening, previous config.Retention) {
	delete(v.Topics, t.Name)
	now := v.requested(t.Name)
	s := ownership.Shortening{TopicID: t.ID, Former: previous}
	isChange := previous.ExpiresLess(now) || previous.CompactsLess(now)
	// A change that has stood for a grace period was meant, so undoing a later one must not undo it too.
	if earlier != nil && earlier.TopicID == t.ID && (!isChange || k.o.Now().UnixMilli() < earlier.Recent) {
		s = *earlier
		s.Former = earlier.Former.Merged(previous)
	}
	expiresMore := s.Former.ExpiresLess(now)
	compactsMore := s.Former.CompactsLess(now)
	if !expiresMore && !compactsMore {
		return
	}
	grace, ok := v.graceOf(t)
	if !ok {
		return
	}
	if isChange {
		s.Ends = k.logEnds(t)
		s.Recent = k.o.Now().Add(grace).UnixMilli()
	}
	switch {
	case !compactsMore:
		s.CompactionFrom = 0
	case previous.CompactsLess(now):
		s.CompactionFrom = k.o.Now().Add(grace).UnixMilli()
	}
	if k.hasRecordsBelow(t, s.Ends) {
		v.Topics[t.Name] = &s
	}
}

// graceOf returns the grace period of a topic's records, and whether they have one. As with a deleted topic, the records
// of internal topics and of a mirror's copies depend on other state, which does not wait.
func (v *formerView) graceOf(t *metadata.Topic) (time.Duration, bool) {
	if !v.isRegular(t) || mirrorstate.TopicOf(v.image, t).ReadOnly() {
		return 0, false
	}
	grace, err := undeletestate.RecordsGrace(v.image, v.image.TopicConfigs(t.Name))
	return grace, err == nil
}

func (v *formerView) isRegular(t *metadata.Topic) bool {
	return topic.IsRegular(t.Name) && v.config.InternalTopic(t.Name) == nil
}

// logEnds returns the log end offsets of this broker's partitions of a topic.
func (k *Keeper) logEnds(t *metadata.Topic) map[int32]int64 {
	ends := map[int32]int64{}
	for n := range int32(len(t.Partitions)) {
		if log := k.logOf(t, n); log != nil {
			ends[n] = log.Offsets().End
		}
	}
	return ends
}

// hasRecordsBelow reports whether any of this broker's logs of a topic starts below its offset in ends.
func (k *Keeper) hasRecordsBelow(t *metadata.Topic, ends map[int32]int64) bool {
	for n, end := range ends {
		if log := k.logOf(t, n); log != nil && log.Offsets().LogStart < end {
			return true
		}
	}
	return false
}

// logOf returns this broker's log of a partition, or nil.
func (k *Keeper) logOf(t *metadata.Topic, n int32) *commitlog.Log {
	log := k.o.Logs.Log(topic.Partition{Topic: t.Name, Partition: n})
	if log == nil || log.TopicID() != t.ID {
		return nil
	}
	return log
}

// publish replaces the view, and reconfigures the logs that this concerns. The caller must hold k.former.mu.
func (k *Keeper) publish(v *formerView) {
	before := k.former.view.Swap(v)
	changed := map[*metadata.Topic]bool{}
	if !maps.Equal(before.held(), v.held()) {
		for t := range v.image.Topics() {
			changed[t] = true
		}
	}
	for _, view := range []*formerView{before, v} {
		for name := range view.Topics {
			if before.Topics[name] != v.Topics[name] {
				changed[v.image.Topic(name)] = true
			}
		}
		for id := range view.hidden.Topics {
			if !maps.Equal(before.hidden.Topics[id], v.hidden.Topics[id]) {
				changed[v.image.TopicByID(id)] = true
			}
		}
	}
	for t := range changed {
		k.o.Settings.ConfigureTopic(v.image, t)
	}
	if len(changed) > 0 {
		signal(k.review)
	}
}

// changeFormer applies a change that the metadata has not caused to a copy of the view, and stores the result.
func (k *Keeper) changeFormer(change func(*formerView)) {
	k.former.mu.Lock()
	v := *k.former.view.Load()
	v.Topics = maps.Clone(v.Topics)
	change(&v)
	k.publish(&v)
	k.former.mu.Unlock()
	k.o.StoreFormer()
}

// AllowCompaction lets compaction apply the current settings of a topic on this broker, because a user asks for it.
func (k *Keeper) AllowCompaction(name string) {
	if s := k.Former().Topics[name]; s == nil || s.CompactionFrom == 0 {
		return
	}
	k.changeFormer(func(v *formerView) {
		if s := v.Topics[name]; s != nil {
			v.Topics[name] = withoutWait(s)
		}
	})
}

func withoutWait(s *ownership.Shortening) *ownership.Shortening {
	next := *s
	next.CompactionFrom = 0
	return &next
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
