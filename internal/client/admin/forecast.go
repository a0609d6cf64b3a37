package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
)

// A Forecast says which stored records a change of configs deletes.
type Forecast struct {
	Settings []string        `json:"settings"` // a sentence for each setting that keeps less than before
	Topics   []TopicForecast `json:"topics"`   // those that keep less, sorted by name

	Incomplete []string `json:"incomplete,omitempty"` // why other topics may lose records too
}

// A TopicForecast counts offsets, and brokers delete only whole segments, so its numbers can be too high.
type TopicForecast struct {
	Topic   string `json:"topic"`
	Records int64  `json:"records"` // in the topic now, or Unknown

	Expired   int64 `json:"expired"`             // the most records that the new limits delete now, or Unknown
	Estimated bool  `json:"estimated,omitempty"` // Expired assumes that all records of a partition have the same size
	Compacted bool  `json:"compacted,omitempty"` // compaction removes more than before, possibly from all Records

	Reason string `json:"reason,omitempty"` // why a number is Unknown
}

// MayExpire reports whether the limits may delete records now. f may be nil.
func (f *Forecast) MayExpire() bool {
	return f != nil && (f.Incomplete != nil || slices.ContainsFunc(f.Topics, func(t TopicForecast) bool { return t.Expired != 0 }))
}

// MayCompact reports whether compaction may remove stored records that it has kept so far. f may be nil.
func (f *Forecast) MayCompact() bool {
	return f != nil && slices.ContainsFunc(f.Topics, func(t TopicForecast) bool { return t.Compacted && t.Records != 0 })
}

// forecastTimeout limits ForecastDeletions.
const forecastTimeout = 15 * time.Second

// ForecastDeletions returns what the plans delete, or nil if they keep all that is kept now. It uses only the Kafka API.
//
// It does not fail, and uses at most half of the time that ctx has left, because a change must not depend on permissions
// and brokers that only the forecast needs. The result says what is unknown instead.
func (c *Client) ForecastDeletions(ctx context.Context, plans ...*ConfigPlan) *Forecast {
	plans = slices.DeleteFunc(slices.Clone(plans), func(p *ConfigPlan) bool { return !p.changesRetention() })
	if len(plans) == 0 {
		return nil
	}
	limit := forecastTimeout
	if deadline, limited := ctx.Deadline(); limited {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	f := &forecaster{Settings: []string{}, Topics: []TopicForecast{}, client: c, now: time.Now()}
	if view, release, err := c.reachable(ctx); err == nil { // otherwise the next request reports the failure
		defer release()
		f.client = view
	}
	f.count(ctx, f.findShortened(ctx, plans))
	if len(f.Settings)+len(f.Topics)+len(f.Incomplete) == 0 {
		return nil
	}
	return &f.Forecast
}

// ConfigPlans returns the changes of configs, for ForecastDeletions.
func (p *AlterPlan) ConfigPlans() []*ConfigPlan { return p.configs }

func (p *ConfigPlan) changesRetention() bool {
	var keys []string
	switch p.Resource.Kind {
	case TopicConfigs:
		keys = config.RetentionKeys()
	case BrokerConfigs, ClusterConfigs:
		keys = config.InheritedRetentionKeys()
	}
	return slices.ContainsFunc(p.Changes, func(c ConfigChange) bool { return c.Changed && slices.Contains(keys, c.Key) })
}

// A forecaster is the state of one call of ForecastDeletions.
type forecaster struct {
	Forecast
	client *Client
	now    time.Time
}

// lacks records why the forecast may leave topics out.
func (f *forecaster) lacks(what string, err error) {
	f.Incomplete = appendMissing(f.Incomplete, what+": "+firstFailure(err))
}

// firstFailure describes the first of joined errors, because there may be one for each topic.
func firstFailure(err error) string {
	line, _, _ := strings.Cut(contactFailure(err), "\n")
	return line
}

func appendMissing(list []string, items ...string) []string {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// A shortenedTopic is a topic that keeps less after a change.
type shortenedTopic struct {
	name   string
	tiered bool

	all      *config.Shortening          // applies to every replica; nil if byBroker decides
	byBroker map[int32]config.Shortening // applies to the replicas on one broker
}

// on returns what applies to a partition. The leader counts first, because clients read its log.
func (t shortenedTopic) on(leader int32, replicas []int32) (_ config.Shortening, affected bool) {
	if t.all != nil {
		return *t.all, true
	}
	for _, id := range slices.Concat([]int32{leader}, replicas) {
		if s, found := t.byBroker[id]; found {
			return s, true
		}
	}
	return config.Shortening{}, false
}

func (f *forecaster) findShortened(ctx context.Context, plans []*ConfigPlan) (list []shortenedTopic) {
	var ofTopics []*ConfigPlan
	for _, p := range plans {
		if p.Resource.Kind == TopicConfigs {
			ofTopics = append(ofTopics, p)
		} else {
			list = append(list, f.shortenedByDefaults(ctx, p)...)
		}
	}
	list = append(list, f.shortenedByOwnConfigs(ctx, ofTopics)...)
	slices.SortFunc(list, func(a, b shortenedTopic) int { return cmp.Compare(a.name, b.name) })
	return list
}

const remoteStorageKey = "remote.storage.enable"

// topicRetention holds the retention configs of a topic.
type topicRetention struct {
	effective config.Retention
	own       map[string]string // those that are set on the topic
	tiered    bool
}

// describeRetention leaves out the topics that it cannot describe, and records that.
func (f *forecaster) describeRetention(ctx context.Context, names []string) map[string]topicRetention {
	described, err := describeConfigs(ctx, f.client.kafka, topicResources(names), append(config.RetentionKeys(), remoteStorageKey))
	if err != nil {
		f.lacks("the configs of topics cannot be read", err)
	}
	topics := map[string]topicRetention{}
	for r, entries := range described {
		t := topicRetention{effective: config.Retention{}, own: map[string]string{}}
		for _, entry := range entries {
			if entry.Value == nil {
				continue
			}
			t.effective[entry.Name] = *entry.Value
			if originOf(entry.Source) == ConfigOrigin(TopicConfigs) {
				t.own[entry.Name] = *entry.Value
			}
		}
		t.tiered = t.effective[remoteStorageKey] == "true"
		topics[r.Name] = t
	}
	return topics
}

func (f *forecaster) shortenedByOwnConfigs(ctx context.Context, plans []*ConfigPlan) (list []shortenedTopic) {
	if len(plans) == 0 {
		return nil
	}
	var names []string
	for _, p := range plans {
		names = append(names, p.Resource.Name)
	}
	topics := f.describeRetention(ctx, names)
	var defaultErr error
	if slices.ContainsFunc(plans, func(p *ConfigPlan) bool { return slices.ContainsFunc(p.Changes, ConfigChange.assumesDefault) }) {
		_, defaultErr = f.client.retentionLayers(ctx, nil)
	}
	for _, p := range plans {
		t, described := topics[p.Resource.Name]
		if !described {
			continue
		}
		after := maps.Clone(t.effective)
		for _, change := range p.Changes {
			switch {
			case change.assumesDefault() && defaultErr != nil:
				f.lacks("the "+change.Key+" that a topic inherits cannot be read", defaultErr)
			case change.Changed && change.New.Value != nil:
				after[change.Key] = strings.TrimSpace(*change.New.Value)
			}
		}
		if s, shortened := config.NewShortening(t.effective, after); shortened {
			f.Settings = appendMissing(f.Settings, s.InWords(config.ScopeTopic)...)
			list = append(list, shortenedTopic{name: p.Resource.Name, tiered: t.tiered, all: &s})
		}
	}
	return list
}

// assumesDefault reports whether the new value is right only if the user may describe brokers; see addTimeSynonyms.
func (c ConfigChange) assumesDefault() bool {
	return c.Changed && c.Key == "retention.ms" && c.New.Origin == DefaultOrigin
}
