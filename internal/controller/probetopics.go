package controller

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/probetopic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// probeTopicsMax limits the topics that one sweep deletes.
const probeTopicsMax = 1000

// A probeSweep is the result of the last search for topics of `gregor cluster health --probe`.
type probeSweep struct {
	at    time.Time
	found []uuid.UUID
}

// isProbeTopic reports whether a probe has created a topic.
func isProbeTopic(img *metadata.Image, t *metadata.Topic) bool {
	return probetopic.Named(t.Name) && probetopic.Marked(t.Name, img.TopicConfigs(t.Name)[probetopic.MarkKey])
}

// sweepProbeTopics deletes the topics that probes have abandoned. Such a topic has one replica, so it would stay
// offline after its broker is retired. A topic is abandoned if the previous sweep has found it too. The time in its
// name is not used, because the clock of the probe may be wrong.
func (c *Controller) sweepProbeTopics(now time.Time) {
	if !c.opts.DeletesTopics || now.Sub(c.probes.at) < probetopic.Lifetime {
		return
	}
	abandoned := c.probes.found
	c.probes = probeSweep{now, probeTopicsIn(c.opts.Quorum.Tail().Image)}
	if len(abandoned) == 0 {
		return
	}
	v := propose(context.Background(), c, false,
		func(img *metadata.Image, _ decisionContext) ([]metadata.Record, int, error) {
			records := removeProbeTopics(img, abandoned)
			return records, len(records), nil
		})
	if v.err == nil && v.response > 0 {
		c.opts.Logger.Info("deleting topics that gregor cluster health --probe has abandoned", "topics", v.response)
	}
}

func probeTopicsIn(img *metadata.Image) (ids []uuid.UUID) {
	for t := range img.Topics() {
		if len(ids) < probeTopicsMax && isProbeTopic(img, t) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

func removeProbeTopics(img *metadata.Image, ids []uuid.UUID) (records []metadata.Record) {
	for _, id := range ids {
		// Since the previous sweep, the topic may have been deleted, lost its mark or become protected.
		if t := img.TopicByID(id); t != nil && isProbeTopic(img, t) && CheckDeletable(img, t.Name) == nil {
			records = append(records, &metadata.RemoveTopicRecord{TopicID: id})
		}
	}
	return records
}
