package controller

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// This file decides when the records go that only a changed setting has deleted. See
// docs/decisions/0064-grace-period-of-records.md.

// periodsPerGrace limits the periods of a partition. Records that are hidden within that fraction of the grace period
// share one, which ends with that of the last of them.
const periodsPerGrace = 10

func concernsRecords(kind undeletestate.Kind) bool {
	return slices.Contains([]undeletestate.Kind{
		undeletestate.Hide, undeletestate.Forget, undeletestate.UndeleteRecords, undeletestate.PurgeRecords,
	}, kind)
}

// changeHidden returns the records for a change of a kind that concernsRecords.
func changeHidden(img *metadata.Image, c *undeletestate.Change, g *decisionContext) (records []metadata.Record, _ error) {
	switch c.Kind {
	case undeletestate.Hide:
		for i := range c.Topics {
			records = append(records, hideRecords(img, &c.Topics[i], g.now)...)
		}
	case undeletestate.Forget:
		for i := range c.Topics {
			records = append(records, forgetHidden(img, &c.Topics[i])...)
		}
	case undeletestate.UndeleteRecords:
		return undeleteRecords(img, c, g)
	case undeletestate.PurgeRecords:
		return endPeriods(img, c.ID, (*undeletestate.Hidden).Start), nil
	}
	return records, nil
}

// hideRecords moves the log start offsets that clients see. It ignores what a leader has decided by old metadata.
func hideRecords(img *metadata.Image, report *undeletestate.TopicStarts, now time.Time) (records []metadata.Record) {
	t := img.TopicByID(report.ID)
	if t == nil {
		return nil
	}
	configs := img.TopicConfigs(t.Name)
	// The change may have been undone since, and a late report must not hide the undeleted records again.
	if !maps.Equal(config.Retention(configs).Limiting(), report.Own) {
		return nil
	}
	grace, err := undeletestate.RecordsGrace(img, configs)
	if err != nil {
		return nil // the leader will see that too, and apply the settings itself
	}
	shared := lastPeriod(img, t)
	if slices.ContainsFunc(report.Starts, func(s undeletestate.Start) bool { return !s.Later }) {
		shared = undeletestate.Period{Began: now.UnixMilli(), Expires: now.Add(grace).UnixMilli()}
	}
	for _, s := range report.Starts {
		exists := s.Partition >= 0 && int(s.Partition) < len(t.Partitions)
		if !exists || t.Partitions[s.Partition].LeaderEpoch != s.LeaderEpoch {
			continue
		}
		h := undeletestate.HiddenOf(img, t.ID, s.Partition)
		if h == nil {
			h = &undeletestate.Hidden{Released: s.Stored}
		}
		if s.Offset <= h.Start() {
			continue
		}
		h.Epoch = s.LeaderEpoch
		h.Former = report.Former
		if s.Later && !h.Kept() && shared.Expires > now.UnixMilli() {
			// An undelete brings back all that the topic has lost meanwhile, also in a partition that was empty.
			shared.Below = s.Offset
			h.Periods = append(h.Periods, shared)
		} else {
			addPeriod(h, s, now, grace)
		}
		records = append(records, undeletestate.HiddenRecord(t.ID, s.Partition, h))
	}
	return records
}

// lastPeriod returns the period of a topic's hidden records that ends last, or the zero value.
func lastPeriod(img *metadata.Image, t *metadata.Topic) (last undeletestate.Period) {
	for n := range int32(len(t.Partitions)) {
		h := undeletestate.HiddenOf(img, t.ID, n)
		if h != nil && h.Kept() && h.Periods[len(h.Periods)-1].Expires > last.Expires {
			last = h.Periods[len(h.Periods)-1]
		}
	}
	return last
}

// addPeriod gives the records between h.Start and s.Offset a grace period.
func addPeriod(h *undeletestate.Hidden, s undeletestate.Start, now time.Time, grace time.Duration) {
	added := undeletestate.Period{Below: s.Offset, Began: now.UnixMilli(), Expires: now.Add(grace).UnixMilli()}
	if !h.Kept() {
		if s.Later {
			h.Released = s.Offset
		} else {
			h.Periods = append(h.Periods, added)
		}
		return
	}
	last := &h.Periods[len(h.Periods)-1]
	// The grace period or the clock may have changed, and a log is deleted from its start.
	added.Expires = max(added.Expires, last.Expires)
	switch {
	case s.Later:
		last.Below = s.Offset // they only wait for the records before them
	case added.Began-last.Began < grace.Milliseconds()/periodsPerGrace:
		last.Below = s.Offset
		last.Expires = added.Expires
	default:
		h.Periods = append(h.Periods, added)
	}
}

// forgetHidden drops the records that the replicas have deleted from their entries.
func forgetHidden(img *metadata.Image, report *undeletestate.TopicStarts) (records []metadata.Record) {
	for _, s := range report.Starts {
		switch h := undeletestate.HiddenOf(img, report.ID, s.Partition); {
		case h == nil:
		case s.Offset >= h.Start():
			records = append(records, undeletestate.HiddenRecord(report.ID, s.Partition, nil))
		case s.Offset > h.Released:
			h.Released = s.Offset
			h.Periods = slices.DeleteFunc(h.Periods, func(p undeletestate.Period) bool { return p.Below <= s.Offset })
			records = append(records, undeletestate.HiddenRecord(report.ID, s.Partition, h))
		}
	}
	return records
}

// undeleteRecords sets the configs that keep a topic's hidden records, and shows those to clients again.
func undeleteRecords(img *metadata.Image, c *undeletestate.Change, g *decisionContext) ([]metadata.Record, error) {
	t := img.TopicByID(c.ID)
	if t == nil {
		return nil, errors.New("the topic has been deleted")
	}
	alter := AlterConfig{Resource: topicResource(t.Name)}
	for _, key := range slices.Sorted(maps.Keys(c.Configs)) {
		alter.Changes = append(alter.Changes, ConfigChange{Key: key, Op: ConfigSet, Value: new(c.Configs[key])})
	}
	records, err := alterConfig(img, alter, &g.Rules)
	if err != nil {
		return nil, fmt.Errorf("cannot set the configs that keep them: %w", err)
	}
	alreadyReleased := func(h *undeletestate.Hidden) int64 { return h.Released }
	return append(records, endPeriods(img, t.ID, alreadyReleased)...), nil
}

// endPeriods ends the grace periods of a topic's hidden records. The records below the result of released stay deleted.
func endPeriods(img *metadata.Image, id uuid.UUID, released func(*undeletestate.Hidden) int64) (records []metadata.Record) {
	t := img.TopicByID(id)
	if t == nil {
		return nil
	}
	for n := range int32(len(t.Partitions)) {
		if h := undeletestate.HiddenOf(img, id, n); h != nil && h.Kept() {
			h.Released = released(h)
			h.Periods = nil
			records = append(records, undeletestate.HiddenRecord(id, n, h))
		}
	}
	return records
}

// expireHidden releases the records whose grace period is over, and removes the entries of topics that are gone.
func expireHidden(img *metadata.Image, now time.Time) (records []metadata.Record) {
	topics := undeletestate.HiddenList{}.At(img).Topics
	for _, id := range slices.SortedFunc(maps.Keys(topics), uuid.Compare) {
		isGone := !undeletestate.Holds(img, id)
		for _, n := range slices.Sorted(maps.Keys(topics[id])) {
			// The limit keeps the batch small. The remaining entries expire with a later call.
			if len(records) >= recordsMax/4 {
				return records
			}
			switch h := topics[id][n]; {
			case isGone:
				records = append(records, undeletestate.HiddenRecord(id, n, nil))
			case h.IsDue(now):
				for h.IsDue(now) {
					h.Released = h.Periods[0].Below
					h.Periods = h.Periods[1:]
				}
				records = append(records, undeletestate.HiddenRecord(id, n, h))
			}
		}
	}
	return records
}
