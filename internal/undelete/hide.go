package undelete

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// While the logs of a topic apply its former settings, this file applies the current ones: it hides from clients what
// they delete.

// startsMax limits the partitions of one request to the controller, whose records must fit into a batch.
const startsMax = 2000

// RunRetention applies changed settings at each retention check. It does no work while none has changed, and returns
// when ctx ends.
func (k *Keeper) RunRetention(ctx context.Context) {
	k.checkUnknown(k.former.view.Load())
	k.askPeersSoon()
	for k.awaitCheck(ctx) {
		v := k.former.view.Load()
		k.checkUnknown(v)
		if err := k.hideExpired(ctx, v); err != nil && ctx.Err() == nil {
			k.o.Logger.Warn("cannot apply a shorter retention, so its records stay; retrying at the next retention check", "err", err)
		}
		k.endShortenings(v)
	}
}

// awaitCheck waits until there is work and the next retention check is due, and meanwhile asks the other brokers if that
// is needed. It returns false when ctx ends.
func (k *Keeper) awaitCheck(ctx context.Context) bool {
	for {
		if k.mustAskPeers.Swap(false) && !k.askPeers(ctx) {
			k.mustAskPeers.Store(true)
		}
		var due <-chan time.Time
		if v := k.former.view.Load(); len(v.Topics)+len(v.hidden.Topics) > 0 || v.Unknown || k.mustAskPeers.Load() {
			due = time.After(k.untilCheck())
		}
		select {
		case <-due:
			return true
		case <-k.review:
		case <-ctx.Done():
			return false
		}
	}
}

// untilCheck returns the time until the logs' next retention check.
func (k *Keeper) untilCheck() time.Duration {
	next, interval := k.o.Logs.RetentionSchedule()
	if interval == 0 {
		return time.Minute // nothing expires, but the waits of compaction must end
	}
	wait := next.Sub(k.o.Now())
	if wait <= 0 { // that check is running
		return interval
	}
	return wait
}

// extendedTopics returns the topics whose logs apply former settings.
func (v *formerView) extendedTopics() []*metadata.Topic {
	found := map[string]*metadata.Topic{}
	for _, s := range v.Topics {
		if t := v.image.TopicByID(s.TopicID); t != nil {
			found[t.Name] = t
		}
	}
	for id := range v.hidden.Topics {
		if t := v.image.TopicByID(id); t != nil {
			found[t.Name] = t
		}
	}
	var list []*metadata.Topic
	for _, name := range slices.Sorted(maps.Keys(found)) {
		list = append(list, found[name])
	}
	return list
}

// hideExpired asks the controller to hide the records that only the current settings delete from this broker's leaders.
func (k *Keeper) hideExpired(ctx context.Context, v *formerView) error {
	if _, interval := k.o.Logs.RetentionSchedule(); interval == 0 {
		return nil
	}
	short := k.shortDirs()
	var reports []undeletestate.TopicStarts
	for _, t := range v.extendedTopics() {
		former := v.former(t)
		applies := former.ExpiresLess(v.requested(t.Name)) && !k.o.Holds.Stops(hold.Expire, t.Name)
		if !applies || ctx.Err() != nil {
			continue
		}
		if dir := k.shortDirOf(v, t, short); dir != "" {
			k.o.Logger.Warn("applying a shorter retention without a grace period, because disk space is short", "topic", t.Name, "dir", dir)
			k.confirm(t.Name)
			k.deleteSegments(t)
			continue
		}
		if starts := k.expiredStarts(v, t); len(starts) > 0 {
			own := config.Retention(v.image.TopicConfigs(t.Name))
			reports = append(reports, undeletestate.TopicStarts{ID: t.ID, Starts: starts, Former: former.Limiting(), Own: own.Limiting()})
		}
	}
	if err := k.report(ctx, undeletestate.Hide, reports); err != nil {
		return err
	}
	k.logHidden(v, reports)
	return nil
}

// expiredStarts returns the log start offsets that the current settings give the partitions that this broker leads.
func (k *Keeper) expiredStarts(v *formerView, t *metadata.Topic) (starts []undeletestate.Start) {
	requested := k.o.Settings.RequestedLogConfig(v.image, t.Name)
	for n := range int32(len(t.Partitions)) {
		p, log := k.replicaOf(t, n)
		if p == nil {
			continue
		}
		epoch, leads := p.LeaderEpoch()
		if !leads {
			continue
		}
		o := log.Offsets()
		visible := max(o.LogStart, p.HiddenBelow())
		// The earliest offset must not pass the latest one of read_committed consumers.
		start := min(k.expiredUnder(log, &requested), o.LastStable)
		// The log itself deletes what the former settings delete too.
		stored := max(o.LogStart, k.expiredUnder(log, new(log.Config())))
		if start <= max(visible, stored) {
			continue
		}
		starts = append(starts, undeletestate.Start{
			Partition:   n,
			LeaderEpoch: epoch,
			Offset:      start,
			Stored:      stored,
			Later:       !precedesChange(v.shortening(t), n, visible),
		})
	}
	return starts
}

// precedesChange reports whether the record at an offset may have been written before the change. Without a Shortening,
// none counts as such, or each period would cause the next one.
func precedesChange(s *ownership.Shortening, partition int32, offset int64) bool {
	if s == nil {
		return false
	}
	end, hosted := s.Ends[partition]
	return !hosted || offset < end
}

// expiredUnder returns the offset to which retention in both tiers would raise a log's start with the given settings,
// or 0.
func (k *Keeper) expiredUnder(log *commitlog.Log, c *commitlog.Config) int64 {
	if !c.Delete {
		return 0
	}
	start, _ := log.ExpiredUnder(c, k.o.Now()) // the log's own retention reports what cannot be read
	if log.Tiered() {
		start = max(start, k.o.RemoteExpired(log.Partition(), c.RetentionMs, c.RetentionBytes))
	}
	return start
}

// replicaOf returns this broker's replica of a partition with its log, or nil.
func (k *Keeper) replicaOf(t *metadata.Topic, n int32) (*replica.Partition, *commitlog.Log) {
	p, err := k.o.Replica(topic.Partition{Topic: t.Name, Partition: n})
	if err != nil || p.TopicID() != t.ID {
		return nil, nil
	}
	log, err := p.Log()
	if err != nil {
		return nil, nil
	}
	return p, log
}

// report sends the log start offsets to the controller, and waits until this broker has applied the result.
func (k *Keeper) report(ctx context.Context, kind undeletestate.Kind, reports []undeletestate.TopicStarts) error {
	var changes []undeletestate.Change
	room := 0
	for _, report := range reports {
		for starts := range slices.Chunk(report.Starts, startsMax) {
			if len(starts) > room {
				changes = append(changes, undeletestate.Change{Kind: kind})
				room = startsMax
			}
			report.Starts = starts
			last := &changes[len(changes)-1]
			last.Topics = append(last.Topics, report)
			room -= len(starts)
		}
	}
	for _, c := range changes {
		limited, cancel := context.WithTimeout(ctx, changeTimeout)
		_, err := k.commit(limited, c)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// logHidden logs the topics that had no hidden records in before, and have some now.
func (k *Keeper) logHidden(before *formerView, reports []undeletestate.TopicStarts) {
	v := k.former.view.Load()
	for _, report := range reports {
		t := v.image.TopicByID(report.ID)
		if t == nil || before.keepingHidden(t) != nil {
			continue
		}
		if r := v.describe(t); r.Offsets > 0 {
			k.o.Logger.Warn("a changed setting has deleted records; gregor topics undelete-records brings them back",
				"topic", t.Name, "offsets", r.Offsets, "until", r.Expires)
		}
	}
}

// confirm makes this broker apply the current settings of a topic, apart from the records that are hidden already.
func (k *Keeper) confirm(name string) {
	k.changeFormer(func(v *formerView) { delete(v.Topics, name) })
}

// endShortenings ends the waits of compaction that are over, and the Shortenings that protect no record any more.
func (k *Keeper) endShortenings(seen *formerView) {
	next := map[string]*ownership.Shortening{}
	for name, s := range seen.Topics {
		if remaining := k.remaining(seen, s); remaining != s {
			next[name] = remaining
		}
	}
	if len(next) == 0 {
		return
	}
	k.changeFormer(func(v *formerView) {
		for name, remaining := range next {
			switch {
			case v.Topics[name] != seen.Topics[name]: // the settings have changed again
			case remaining == nil:
				delete(v.Topics, name)
			default:
				v.Topics[name] = remaining
			}
		}
	})
}

// remaining returns what is left of a Shortening by now, which is s itself if nothing has ended, and nil if all has.
func (k *Keeper) remaining(v *formerView, s *ownership.Shortening) *ownership.Shortening {
	t := v.image.TopicByID(s.TopicID)
	if t == nil {
		return nil
	}
	if _, ok := v.graceOf(t); !ok {
		return nil
	}
	mayBeEarly := s.CompactionFrom != 0 && k.o.Holds.Stops(hold.TrustClock, t.Name)
	if mayBeEarly || s.CompactionFrom > k.o.Now().UnixMilli() {
		return s
	}
	switch {
	case !k.hasRecordsBelow(t, s.Ends) || !s.Former.ExpiresLess(v.requested(t.Name)):
		return nil
	case s.CompactionFrom != 0:
		return withoutWait(s)
	}
	return s
}
