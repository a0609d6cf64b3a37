package rollback

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// Holds returns what this broker has found to have gone back, and the reports of the brokers that are not running.
func (tr *Tracker) Holds() (list []hold.Hold) {
	s := tr.latest.Load()
	if s == nil {
		return nil
	}
	for _, p := range tr.Problems() {
		if p.Code == problem.MetadataWentBack {
			h := hold.New(p.Code, p.Cause, p.Cause)
			h.Blocks, h.Remedy = hold.StoppedBy(h.Code, hold.AnyTopic), p.Remedy
			list = append(list, h)
		}
	}
	for _, name := range tr.opts.Replicas.StoppedTopics() {
		h := hold.New(problem.MetadataWentBack, "a replica is newer than the cluster metadata, and has stopped to keep its records", name)
		h.Topic, h.Blocks, h.Remedy = name, hold.StoppedBy(h.Code, name), "run gregor cluster recover"
		list = append(list, h)
	}
	for name, lost := range s.rollback.Shortened {
		current := ownership.RetentionOf(tr.opts.Settings.Now(), s.image.TopicConfigs(name))
		command := fmt.Sprintf("gregor configs set topic:%s %s", name, strings.Join(lost.ShortenedBy(current), " "))
		h := hold.New(problem.RetentionWentBack, "the metadata has gone back to settings that delete more records", command)
		h.Topic, h.Blocks = name, hold.StoppedBy(h.Code, name)
		if lost.Tiered && !current.Tiered { // tiering has its own procedure for giving up remote records
			h.Remedy = "run " + command
		} else {
			h.Cost = "the current settings apply; to keep the records instead, run " + command
			h.Accept = func(context.Context) error {
				tr.forget(name)
				return nil
			}
		}
		list = append(list, h)
	}
	return list
}

// forget gives up the lost settings of a topic.
func (tr *Tracker) forget(topic string) {
	tr.changing.Lock()
	defer tr.changing.Unlock()
	s := tr.latest.Load()
	r := s.rollback
	r.Shortened = maps.Clone(r.Shortened)
	delete(r.Shortened, topic)
	tr.store(s.image, r)
}
