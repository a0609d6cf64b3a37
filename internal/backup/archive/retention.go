package archive

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
)

const (
	minISRKey        = "min.insync.replicas"
	flushMessagesKey = "flush.messages"

	// expiryMargin is how long restored records must stay within their retention for a restore to need no consent. The
	// minimum stay of a day after their arrival does not count, because it only postpones the loss.
	expiryMargin = time.Hour
)

// Compacted reports whether the topic is known to be compacted.
func (t *Topic) Compacted() bool { return config.Retention(t.Configs).Compacts() }

// RestoredConfigs returns the configs to set on a restored topic with the given number of replicas: the topic's own, those
// whose effective value was not gregor's default, and those that delete records. The caller moves the Inherited ones
// back to the cluster where that is safe. A topic with unknown configs gets unlimited retention. The warnings name what was changed.
func (t *Topic) RestoredConfigs(replicas int) (configs map[string]string, warnings []string) {
	if t.Configs == nil {
		return config.UnlimitedRetention(),
			[]string{fmt.Sprintf("topic %s has unlimited retention and no compaction, because its configs are unknown", t.Name)}
	}
	configs = map[string]string{}
	var invalidAlone []string
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		value := t.Configs[key]
		_, known := config.Lookup(config.ScopeTopic, key)
		switch {
		case strings.HasSuffix(key, ".replication.throttled.replicas"):
		case strings.HasPrefix(key, "remote.") || strings.HasPrefix(key, "local.retention."):
			if key == "remote.storage.enable" && value == "true" {
				warnings = append(warnings, fmt.Sprintf("topic %s is restored to the brokers' disks; set remote.storage.enable=true to use tiered storage again, but not with another cluster's tier", t.Name))
			}
		case key == minISRKey && t.hasDefaultMinISR():
		case !t.matters(key) && (!known || t.hasDefault(key)):
		case config.ValidateTopic(map[string]string{key: value}) == nil:
			configs[key] = value
		default:
			invalidAlone = append(invalidAlone, key)
		}
	}
	for _, key := range invalidAlone { // a value may depend on another key
		configs[key] = t.Configs[key]
		err := config.ValidateTopic(configs)
		if err != nil {
			delete(configs, key)
		}
		if err != nil && t.matters(key) {
			warnings = append(warnings, fmt.Sprintf("the config %.100s of topic %s was skipped: %v", key, t.Name, err))
		}
	}
	for _, key := range config.LimitKeys() {
		if configs[key] == "" {
			configs[key] = config.NoLimit
		}
	}
	minISR, _ := strconv.Atoi(configs[minISRKey])
	if replicas > 0 && minISR > replicas {
		configs[minISRKey] = strconv.Itoa(replicas)
		warnings = append(warnings, fmt.Sprintf("topic %s has %s=%d instead of %d, because it has no more replicas", t.Name, minISRKey, replicas, minISR))
	}
	return configs, warnings
}

// hasDefaultMinISR reports whether the topic has inherited the min.insync.replicas that is the default for its replicas.
// The restored topic then gets the default for its own.
func (t *Topic) hasDefaultMinISR() bool {
	if t.matters(minISRKey) || len(t.Partitions) == 0 {
		return false
	}
	return t.Configs[minISRKey] == strconv.Itoa(config.DefaultMinISR(len(t.Partitions[0].Replicas)))
}

// Inherited returns the values that the topic had from its brokers, and that a restore with the given configs has not changed.
func (t *Topic) Inherited(restored map[string]string) map[string]string {
	inherited := map[string]string{}
	for key, value := range t.Configs {
		own, isSet := restored[key]
		unchanged := own == value
		if !isSet {
			unchanged = t.hasDefault(key)
		}
		if key == flushMessagesKey && (value == config.SyncEachRecord || value == config.NoFlushLimit) {
			continue // as a value for the cluster, either would act like a flush key that someone has set
		}
		if unchanged && !slices.Contains(t.Overrides, key) {
			inherited[key] = value
		}
	}
	return inherited
}

// hasDefault reports whether a key had a value that needs no setting.
func (t *Topic) hasDefault(key string) bool {
	value := t.Configs[key]
	if key == flushMessagesKey {
		// The default of Kafka and of earlier releases must not switch the restored topic's syncs off. gregor's own is
		// needed as a setting if flush.ms would replace it.
		hasInterval := cmp.Or(t.Configs["flush.ms"], config.NoFlushLimit) != config.NoFlushLimit
		return value == config.NoFlushLimit || value == config.SyncEachRecord && !hasInterval
	}
	builtIn, known := config.Default().Topic(nil).Get(key)
	return known && value == builtIn
}

// matters reports whether a config was set on the topic or deletes records.
func (t *Topic) matters(key string) bool {
	return slices.Contains(t.Overrides, key) || slices.Contains(config.RetentionKeys(), key)
}

// Expiring is a range of restored offsets that retention deletes as soon as the new cluster runs.
type Expiring struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	FirstOffset int64  `json:"firstOffset"`
	LastOffset  int64  `json:"lastOffset"`
	Segments    int    `json:"segments"`
	Bytes       int64  `json:"bytes"`
	Setting     string `json:"setting"` // as key=value
}

// ExpiringOf returns the Segments, Bytes and Setting of the spans of a log that are expired at a time.
func ExpiringOf(r config.Retention, spans []config.Span, now time.Time) Expiring {
	count, limit := r.Expired(spans, now)
	e := Expiring{Segments: count, Setting: limit.String()}
	for _, s := range spans[:count] {
		e.Bytes += s.Bytes
	}
	return e
}

// Consent is the user's choice for restored records that retention would delete. At most one field is set.
type Consent struct {
	KeepAll     bool // give the topics that have records unlimited retention
	AllowExpiry bool // keep the retention, and let it delete them
}

// ErrNoConsent rejects a restore whose records would expire.
var ErrNoConsent = errors.New("add --keep-all to restore with unlimited retention, or --allow-expiry to let the records expire")

// Apply changes the restored configs of a topic as the user has chosen. It returns the objects with records that
// are past their retention within an hour from now. Pass those of all topics to Check before writing anything.
func (c Consent) Apply(t *Topic, configs map[string]string, now time.Time) (list []Expiring, warnings []string) {
	retention := config.Default().Topic(configs).Retention()
	hasRecords := slices.ContainsFunc(t.Partitions, func(p *Partition) bool { return p.End > p.Start })
	if !retention.Deletes() || !hasRecords {
		return nil, nil
	}
	if c.KeepAll {
		return nil, retention.LiftLimits(configs, t.Name, "--keep-all was given")
	}
	for i, p := range t.Partitions {
		objects := p.Needed()
		spans := make([]config.Span, len(objects))
		for n, o := range objects {
			spans[n] = config.Span{Bytes: o.Size, TimestampMs: o.MinTimestamp}
		}
		if e := ExpiringOf(retention, spans, now.Add(expiryMargin)); e.Segments > 0 {
			e.Topic, e.Partition = t.Name, int32(i)
			e.FirstOffset, e.LastOffset = p.Start, min(objects[e.Segments-1].Last, p.End-1)
			list = append(list, e)
		}
	}
	return list, nil
}

// Check returns an error that matches ErrNoConsent if records would expire and the user has not allowed that.
func (c Consent) Check(list []Expiring) error {
	if len(list) == 0 || c.AllowExpiry {
		return nil
	}
	e, others := list[0], ""
	if len(list) > 1 {
		others = fmt.Sprintf(" and of %d more partitions, which --dry-run lists", len(list)-1)
	}
	return fmt.Errorf("within a day, retention (%s) can delete restored records of %s-%d%s; %w", e.Setting, e.Topic, e.Partition, others, ErrNoConsent)
}
