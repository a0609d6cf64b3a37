package restore

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
)

// backupLagMax is for how long uploads can continue past the offsets in a backup that is still being written.
const backupLagMax = time.Hour

// planRetention makes sure that only settings of the lost cluster delete records, and reports what they will delete.
func (p *plan) planRetention(ctx context.Context) error {
	stale := p.whyStale()
	if stale == "" && p.survey.backup != nil {
		ran, err := owner.RanWithoutBackup(ctx, p.o.Source.Storage, p.survey.backup.Generation)
		if err != nil {
			return err
		}
		if ran {
			stale = "the cluster has run again after a crash, without writing a backup"
		}
	}
	complete := p.chooseDefaults(stale)
	c, _ := config.Default().With(p.defaults, nil)
	for _, t := range p.sortedTopics() {
		if topic.IsBrokerState(t.name) {
			continue
		}
		switch own := c.Topic(t.configs); {
		case !t.hasSegments():
		case p.o.KeepAll:
			p.keepAll(t, own, "--keep-all was given")
		case stale != "":
			p.keepAll(t, own, stale)
		case t.changed:
			p.keepAll(t, own, "its configs have changed after the last backup")
		case !complete && !own.IsSet("cleanup.policy") && t.expiring(own, p.old.Time) != nil:
			p.keepAll(t, own, "the lost cluster had not deleted its expired records, and its default cleanup policy is unknown")
		}
		p.report.Expiring = append(p.report.Expiring, t.expiring(c.Topic(t.configs), p.now)...)
	}
	return nil
}

// whyStale says why the configs in the backup may not be the last ones of the lost cluster, or returns "".
func (p *plan) whyStale() string {
	if p.old.Fallback {
		return "the newest backup of the metadata is unreadable"
	}
	for _, t := range p.sortedTopics() {
		for _, log := range t.partitions {
			switch {
			case log.rolledBack.After(p.old.Time):
				return "the backup of the metadata may belong to a discarded history"
			case log.backupLag > backupLagMax:
				return "uploads have continued long after the last backup"
			}
		}
	}
	return ""
}

// chooseDefaults takes, for each key, the value of the lost broker that deleted the least. It reports whether the values
// of all brokers are known.
func (p *plan) chooseDefaults(stale string) (complete bool) {
	if p.survey.backup == nil {
		return false // each topic has unlimited retention
	}
	p.defaults = config.Defaults{}
	var all []config.Defaults
	var unknown []int32
	for _, id := range p.old.Brokers {
		dynamic := map[string]string{}
		for _, name := range []string{"", strconv.Itoa(int(id))} {
			maps.Copy(dynamic, p.old.Image.Configs(metadata.ConfigResource{Type: metadata.ResourceBroker, Name: name}))
		}
		s := p.old.SettingsOf(id)
		if s == nil {
			s, unknown = &backup.Settings{Defaults: config.UnlimitedDefaults()}, append(unknown, id)
			maps.Copy(s.Defaults, dynamic)
		}
		if s.CleanerDisabled {
			p.warnf("broker %d had log.cleaner.enable=false; give the new brokers that setting if they must not compact new records", id)
		}
		p.defaults.Extend(s.Defaults)
		p.defaults.Extend(dynamic) // the metadata may be newer than the settings
		all = append(all, s.Defaults)
	}
	const remedy = "configure the new brokers, and then run: gregor configs delete cluster " + config.RestoredDefaultsKey
	switch {
	case stale != "" || all == nil:
		p.defaults.Extend(config.UnlimitedDefaults())
		p.warnf("no static or built-in default expires records or group offsets, because %s; %s", cmp.Or(stale, "the backup lists no broker"), remedy)
	case unknown != nil:
		p.warnf("no static or built-in default expires records or group offsets, because the backup lacks the settings of the brokers %v; %s", unknown, remedy)
	default:
		complete = true
		for _, key := range slices.Sorted(maps.Keys(p.defaults)) {
			if slices.ContainsFunc(all, func(d config.Defaults) bool { return d[key] != p.defaults[key] }) {
				p.warnf("the brokers had different values of %s; the new cluster uses %q", key, p.defaults[key])
			}
		}
	}
	p.report.Defaults, p.defaultsKnown = p.defaults, complete
	return complete
}

// defaultRecords returns the records that give the new cluster its defaults. They follow the configs of the backup.
func (p *plan) defaultRecords() (records []metadata.Record) {
	set := func(key, value string) {
		records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: key, Value: &value})
	}
	for _, key := range slices.Sorted(maps.Keys(p.clusterConfigs)) {
		set(key, p.clusterConfigs[key])
	}
	if len(p.defaults) == 0 {
		return records
	}
	set(config.RestoredDefaultsKey, p.defaults.String())
	dynamic := p.old.Image.Configs(metadata.ConfigResource{Type: metadata.ResourceBroker})
	for _, key := range slices.Sorted(maps.Keys(p.defaults)) {
		old, isSet := dynamic[key]
		switch value := p.defaults[key]; {
		case isSet && old != value: // it would take precedence
			p.warnf("the cluster's dynamic config %s is %q instead of %q, because a broker may have used that value", key, value, old)
			set(key, value)
		case p.defaultsKnown && key == "log.retention.ms" && value == "-1":
			set(key, value) // Kafka and earlier releases ignore RestoredDefaultsKey
		}
	}
	return records
}

// keepAll gives a topic unlimited retention.
func (p *plan) keepAll(t *plannedTopic, own config.Topic, because string) {
	for _, warning := range own.Retention().LiftLimits(t.configs, t.name, because) {
		p.warnf("%s", warning)
	}
}

func (t *plannedTopic) hasSegments() bool {
	return slices.ContainsFunc(t.partitions, func(log *plannedPartition) bool { return len(log.segments) > 0 })
}

// expiring returns the oldest segments of each partition that exceed a limit of c at the given time.
func (t *plannedTopic) expiring(c config.Topic, now time.Time) (list []Expiring) {
	retention := c.Retention()
	for _, log := range t.partitions {
		spans := make([]config.Span, len(log.segments))
		for i, u := range log.segments {
			spans[i] = config.Span{Bytes: u.Size, Whole: true, TimestampMs: u.MaxTimestamp}
			if u.MaxTimestamp < 0 {
				spans[i].TimestampMs = u.EventTimestamp
			}
		}
		if e := archive.ExpiringOf(retention, spans, now); e.Segments > 0 {
			e.Topic, e.Partition = t.name, log.id.Index
			e.FirstOffset, e.LastOffset = log.start, log.segments[e.Segments-1].End
			list = append(list, e)
		}
	}
	return list
}

// uploadSpan returns the time between the first and the last upload of the segments that reach an offset.
func uploadSpan(segments []*upload, offset int64) time.Duration {
	i := slices.IndexFunc(segments, func(u *upload) bool { return u.End >= offset })
	if i < 0 {
		return 0
	}
	return time.Duration(segments[len(segments)-1].EventTimestamp-segments[i].EventTimestamp) * time.Millisecond
}
