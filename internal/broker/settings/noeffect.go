package settings

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// RepairNeedsCluster is the reason why the keys of self-repair have no effect on a standalone node.
const RepairNeedsCluster = "a single node has no other broker to move replicas to"

// noEffectLinesMax limits the warnings for one metadata change.
const noEffectLinesMax = 50

// scopeOf returns the scope of the keys of a resource, and the name that kafka-configs has for its type.
func scopeOf(r metadata.ConfigResource) (scope config.Scope, entityType string, ok bool) {
	switch r.Type {
	case metadata.ResourceTopic:
		return config.ScopeTopic, "topics", true
	case metadata.ResourceBroker:
		return config.ScopeBroker, "brokers", true
	case metadata.ResourceGroup:
		return config.ScopeGroup, "groups", true
	case metadata.ResourceClientMetrics:
		return config.ScopeClientMetrics, "client-metrics", true
	}
	return 0, "", false
}

// WarnOfNoEffect logs the dynamic values of a delta that were accepted, as Kafka accepts them, but change nothing on this node. The
// first delta after startup has all values. A key gets one line per delta, however many topics or groups set it.
func (s *Settings) WarnOfNoEffect(_ *metadata.Image, d *metadata.Delta) {
	s.warnOfOverriddenMinISR(d)
	type setting struct{ entityType, key, reason string }
	var found []setting
	entities := map[setting][]string{}
	for _, r := range d.Configs {
		scope, entityType, ok := scopeOf(r)
		if !ok || scope == config.ScopeBroker && !s.Concerns(r) {
			continue
		}
		before, after := d.Before.Configs(r), d.After.Configs(r)
		for _, key := range slices.Sorted(maps.Keys(after)) {
			if old, was := before[key]; was && old == after[key] {
				continue
			}
			reason := cmp.Or(s.withoutEffect(scope, r, key), missingFeature(d.After, scope, key))
			if x := (setting{entityType, key, reason}); x.reason != "" {
				if entities[x] == nil {
					found = append(found, x)
				}
				entities[x] = append(entities[x], r.Name)
			}
		}
	}
	for _, x := range found[:min(len(found), noEffectLinesMax)] {
		s.logger.Warn("dynamic config has no effect", "key", x.key, "reason", x.reason, "entity_type", x.entityType, "entity", entities[x][0], "entities", len(entities[x]))
	}
	if len(found) > noEffectLinesMax {
		s.logger.Warn("further dynamic configs have no effect", "count", len(found)-noEffectLinesMax)
	}
}

const minISRKey = "min.insync.replicas"

// warnOfOverriddenMinISR logs that the cluster-wide value replaces the one in this node's file, if it does. No operator
// may remember setting it, because the controller stores one too.
func (s *Settings) warnOfOverriddenMinISR(d *metadata.Delta) {
	img := d.After
	sameValue := d.Before.Configs(ClusterResource)[minISRKey] == img.Configs(ClusterResource)[minISRKey]
	if sameValue && d.Before.Origin(ClusterResource, minISRKey) == img.Origin(ClusterResource, minISRKey) {
		return
	}
	own := s.Now().InFile(minISRKey)
	stored, err := strconv.Atoi(img.Configs(ClusterResource)[minISRKey])
	if own == 0 || err != nil || stored == own {
		return
	}
	reason := "the cluster-wide value overrides it; change that with gregor configs set cluster"
	if img.Origin(ClusterResource, minISRKey) == metadata.OriginDefault {
		if own > stored {
			return // the controller raises the value when this node has registered
		}
		reason = "the highest value in the files of all nodes applies"
	}
	s.logger.Warn("config has no effect", "key", minISRKey, "value", own, "cluster_value", stored, "reason", reason)
}

// missingFeature returns why a key lacks its effect at the feature levels of a cluster, or "".
func missingFeature(img *metadata.Image, scope config.Scope, key string) string {
	needs, depends := config.FeatureFor(scope, key)
	if !depends || img.Feature(metadata.MetadataVersion) == 0 { // the levels are not known yet
		return ""
	}
	return needs.Missing(img.Feature(needs.Name))
}

// WarnOfLocalCordon logs that the controller does not learn of this broker's cordoned directories, if that is so. The
// controller rejects such a dynamic value, but cannot check server.properties.
func (s *Settings) WarnOfLocalCordon(img *metadata.Image) {
	if reason := missingFeature(img, config.ScopeBroker, controller.CordonedKey); reason != "" && len(s.Now().CordonedDirs()) > 0 {
		s.logger.Warn("the controller keeps assigning new replicas to this broker, although log directories are cordoned", "key", controller.CordonedKey, "reason", reason)
	}
}

// WarnOfUnusedPolicy logs the rules for topics in the file of a node that never decides about topics.
func (s *Settings) WarnOfUnusedPolicy() {
	c, _ := s.Now().With(nil, nil)
	if c.Mode() != mode.Observer {
		return
	}
	for _, key := range c.PolicyKeysInUse() {
		s.logger.Warn("config has no effect", "key", key,
			"reason", "only controllers apply the topic policy; set the key with gregor configs set cluster")
	}
}

// withoutEffect adds what depends on this node's roles and listeners to config.Broker.WithoutEffect.
func (s *Settings) withoutEffect(scope config.Scope, r metadata.ConfigResource, name string) string {
	c := s.Now()
	if reason := c.WithoutEffect(scope, name); reason != "" || scope != config.ScopeBroker {
		return reason
	}
	if reason := repairWithoutEffect(c, r, name); reason != "" {
		return reason
	}
	if strings.HasPrefix(name, config.PolicyKeyPrefix) && r != ClusterResource {
		return "the topic policy reads only the cluster-wide value"
	}
	listener, key := config.ListenerOf(name)
	isNamed := func(other string) bool { return listener == "" || strings.ToLower(other) == listener }
	switch tls, sasl := strings.HasPrefix(key, "ssl."), strings.HasPrefix(key, "sasl."); {
	case tls || sasl:
		if !slices.ContainsFunc(s.channels.All(), func(ch *channels.Channel) bool {
			return isNamed(ch.Name) && (tls && ch.Security.Protocol.TLS() || sasl && ch.Security.Protocol.SASL())
		}) {
			return "this node has no matching listener whose security protocol uses the key"
		}
	case !c.IsBroker():
		if r != ClusterResource && key != "min.insync.replicas" && key != "unclean.leader.election.enable" {
			return "this node is not a broker"
		}
	case listener == "":
	case key == "max.connections" || key == "max.connection.creation.rate":
		listeners, _ := c.Listeners() // checked at startup
		if !slices.ContainsFunc(listeners, func(l config.Listener) bool { return isNamed(l.Name) && !l.Controller }) {
			return "this node has no such listener for clients"
		}
	default:
		return "the key cannot be set for one listener"
	}
	return ""
}

// repairWithoutEffect returns why a dynamic value of a self-repair key changes nothing, or "".
func repairWithoutEffect(c *config.Broker, r metadata.ConfigResource, key string) string {
	switch {
	case !strings.HasPrefix(key, selfrepair.KeyPrefix):
		return ""
	case !c.Mode().Clustered():
		return RepairNeedsCluster
	case r != ClusterResource:
		return "self-repair reads only the cluster-wide value"
	}
	return ""
}
