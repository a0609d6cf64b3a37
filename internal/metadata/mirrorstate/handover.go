package mirrorstate

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Handover says at which level the source has its configs. A copy has all ConfigKeys as its own, so that this cluster's defaults
// never act on its records. The promotion uses the Handover to leave only what was set on the source's topic.
type Handover struct {
	// Inherited are the values that the topic has from the source's brokers.
	Inherited map[string]string `json:"inherited,omitempty"`
	// Deferred are set on the source's topic, and are not ConfigKeys. They concern writes or the topic's deletion.
	Deferred map[string]string `json:"deferred,omitempty"`
}

// ConfigValueMax keeps a Topic below ValueMax, whatever the source sends.
const ConfigValueMax = 255

// HandoverOf takes the effective configs of a topic at the source, and the keys that are set on it.
func HandoverOf(values map[string]string, set []string) Handover {
	h := Handover{Inherited: map[string]string{}, Deferred: map[string]string{}}
	copied := ConfigKeys()
	for key, value := range values {
		isCopied := slices.Contains(copied, key)
		switch {
		case len(value) > ConfigValueMax:
		case !slices.Contains(set, key):
			if isCopied || config.MayHaveDrawback(key) {
				h.Inherited[key] = value
			}
		case !isCopied && isPortable(key, value):
			h.Deferred[key] = value
		}
	}
	return h
}

// clusterSpecific matches the topic keys that name brokers, that need a tier or a schema registry, or that only old brokers need.
var clusterSpecific = []string{"replication.throttled.", "remote.", "local.retention.", "confluent.", "schema.validation", "message.format.version"}

// isPortable reports whether a topic config has the same meaning in any cluster.
func isPortable(key, value string) bool {
	k, known := config.Lookup(config.ScopeTopic, key)
	if !known || k.Old() || slices.ContainsFunc(clusterSpecific, func(part string) bool { return strings.Contains(key, part) }) {
		return false
	}
	return config.ValidateTopic(map[string]string{key: value}) == nil
}

// IsZero reports whether there is nothing to hand over.
func (h Handover) IsZero() bool { return len(h.Inherited) == 0 && len(h.Deferred) == 0 }

// Equal reports whether two Handovers have the same values.
func (h Handover) Equal(other Handover) bool {
	return maps.Equal(h.Inherited, other.Inherited) && maps.Equal(h.Deferred, other.Deferred)
}

// Defaults are the topic defaults of a cluster's brokers. The controller does not know their configuration files.
type Defaults struct {
	Distinct []map[string]string `json:"distinct,omitempty"`
	Complete bool                `json:"complete,omitempty"` // every registered broker has one of them
}

// with returns the defaults of a topic on which the controller has stored some.
func (d Defaults) with(stored map[string]string) Defaults {
	if len(stored) == 0 {
		return d
	}
	own := Defaults{Complete: d.Complete}
	for _, values := range d.Distinct {
		merged := map[string]string{}
		maps.Copy(merged, values)
		maps.Copy(merged, stored)
		own.Distinct = append(own.Distinct, merged)
	}
	return own
}

// PromotedConfigs returns the configs that a topic of a mirror has after its promotion. The notes say how the topic then differs
// from the source's. They do not name it, so that the caller can combine those of many topics.
func PromotedConfigs(img *metadata.Image, t *metadata.Topic, defaults Defaults) (configs map[string]string, notes []string) {
	s := TopicOf(img, t)
	chosen, stored := img.SplitTopicConfigs(t.Name)
	p := promotedConfigs{state: s, defaults: defaults.with(stored), overrides: OverridesOf(img, t), replicas: len(t.Partitions[0].Replicas), configs: map[string]string{}}
	maps.Copy(p.configs, chosen)
	// cleanup.policy is the first key in this order. It decides which of the others can delete records.
	for _, key := range slices.Sorted(maps.Keys(s.Handover.Inherited)) {
		p.inherit(key, s.Handover.Inherited[key])
	}
	for _, key := range slices.Sorted(maps.Keys(s.Handover.Deferred)) {
		p.takeOver(key, s.Handover.Deferred[key])
	}
	// A failback finds the values that the failover had to set on the standby's topic. Here they are the defaults again.
	for _, key := range s.Unset {
		if !slices.Contains(p.overrides, key) && p.isDefault(key, p.configs[key]) {
			delete(p.configs, key)
		}
	}
	p.keepDurable()
	return p.configs, p.notes
}

// keepDurable sets flush.messages=1 if the source's topic has that besides flush.ms. Here it may be only the default,
// which flush.ms would replace.
func (p *promotedConfigs) keepDurable() {
	const key = "flush.messages"
	h := p.state.Handover
	wasDurable := h.Inherited[key] == config.SyncEachRecord || h.Deferred[key] == config.SyncEachRecord
	_, hasInterval := p.configs["flush.ms"]
	_, isSet := p.configs[key]
	if wasDurable && hasInterval && !isSet {
		p.configs[key] = config.SyncEachRecord
	}
}

// A promotedConfigs is one call of PromotedConfigs.
type promotedConfigs struct {
	state     *Topic
	defaults  Defaults
	overrides []string
	replicas  int

	configs map[string]string
	notes   []string
}

func (p *promotedConfigs) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

// isDefault reports whether all brokers are known to have a default value.
func (p *promotedConfigs) isDefault(key, value string) bool {
	return p.defaults.Complete && !slices.ContainsFunc(p.defaults.Distinct, func(d map[string]string) bool { return d[key] != value })
}

// inherit lets a key follow this cluster's default, unless that does harm.
func (p *promotedConfigs) inherit(key, value string) {
	own, isSet := p.configs[key]
	if isSet && p.state.Pending[key] != 0 {
		value = own // the source's value deletes more, and may be a mistake
	}
	setByMirror := own == value && slices.Contains(ConfigKeys(), key) && !slices.Contains(p.overrides, key)
	if isSet && !setByMirror {
		return
	}
	drawback, local := p.worstDefault(key, value)
	switch {
	case drawback != config.NoDrawback && p.needsEveryReplica(key, value):
		p.note("the source's default %s=%s is replaced by this cluster's %s, because writes would otherwise stop with any one replica", key, value, local)
	case drawback != config.NoDrawback:
		p.configs[key] = value
		p.note("%s=%s is set on the topic, because this cluster's default %q would %s", key, value, local, drawback)
	case p.defaults.Complete:
		delete(p.configs, key)
		if local != value {
			p.note("this cluster's default %s=%s replaces the source's default %q", key, local, value)
		}
	}
}

// worstDefault returns a default that does harm to a topic with the given value. Otherwise it returns one that differs, or the value.
func (p *promotedConfigs) worstDefault(key, value string) (_ config.Drawback, local string) {
	local = value
	for _, d := range p.defaults.Distinct {
		if d[key] == value {
			continue
		}
		local = d[key]
		effective := maps.Clone(d)
		maps.Copy(effective, p.configs)
		effective[key] = value
		if drawback := config.DrawbackOf(effective, key, local); drawback != config.NoDrawback {
			return drawback, local
		}
	}
	return config.NoDrawback, local
}

func (p *promotedConfigs) needsEveryReplica(key, value string) bool {
	required, _ := strconv.Atoi(value) // 0 for an invalid one
	return key == "min.insync.replicas" && required >= p.replicas
}

// takeOver sets a config that the source's topic has, unless someone has set that key here.
func (p *promotedConfigs) takeOver(key, value string) {
	own, isSet := p.configs[key]
	switch {
	case isSet && own != value:
		p.note("%s=%s stays, although the source's topic has %q", key, own, value)
	case isSet:
	case p.state.Adopted && config.MayHaveDrawback(key) && p.isDefault(key, value): // as with Topic.Unset
	default:
		p.configs[key] = value
	}
}
