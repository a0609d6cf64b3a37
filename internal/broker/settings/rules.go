package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func tokenRules(c *config.Broker) controller.TokenRules {
	return controller.TokenRules{
		Key: security.Hide(c.TokenKey()), LifetimeMaxMs: c.Long("delegation.token.max.lifetime.ms"), ExpiryMs: c.Long("delegation.token.expiry.time.ms"),
		SweepInterval: c.Milliseconds("delegation.token.expiry.check.interval.ms"),
	}
}

// Rules returns the controller's view of the configuration.
func (s *Settings) Rules() controller.Rules {
	rules := controller.Rules{Tokens: tokenRules(s.Now()), TopicDefaults: s.topicDefaults, ValidateConfigs: s.validate, ListConfig: s.listConfig, Topics: s.topicRules}
	rules.MinISR = s.Now().InFile("min.insync.replicas")
	rules.IgnoresCase = s.ignoresCase
	rules.MissingOverrides = s.missingOverrides
	rules.TopicPolicy = s.topicPolicy
	voters, _ := s.Now().QuorumVoters() // checked at startup
	for _, v := range voters {
		rules.Controllers = append(rules.Controllers, v.ID)
	}
	if !s.Now().IsBroker() {
		rules.Controllers = append(rules.Controllers, s.nodeID)
	}
	return rules
}

// validate checks the complete configuration that a resource would have, and returns the error for the client.
func (s *Settings) validate(r metadata.ConfigResource, configs map[string]string) error {
	err := s.check(r, configs)
	scope, _, known := scopeOf(r)
	if err == nil || !known || controller.KindOf(err) != "" {
		return err
	}
	kind := controller.InvalidConfig
	if _, ok := errors.AsType[*config.SubscriptionError](err); ok {
		kind = controller.InvalidRequest
	}
	return &controller.Error{Kind: kind, Message: config.InKafkaWords(scope, err)}
}

func (s *Settings) check(r metadata.ConfigResource, configs map[string]string) error {
	switch r.Type {
	case metadata.ResourceTopic:
		return s.Now().ValidateTopic(configs)
	case metadata.ResourceBroker:
		if !s.Concerns(r) {
			return config.ValidateEachDynamic(configs, true) // that broker ignores and logs values that conflict with its file
		}
		if err := s.Now().ValidateDynamic(configs, r.Name != ""); err != nil || r.Name == "" {
			return err
		}
		return s.checkOwn(s.Now().WithOwn(configs))
	case metadata.ResourceGroup:
		return s.Now().ValidateGroup(configs)
	case metadata.ResourceClientMetrics:
		return config.ValidateClientMetrics(configs)
	}
	return fmt.Errorf("configs of resource type %d cannot be set", r.Type)
}

// checkOwn rejects changes to this node that would not take effect, so that an operator does not wrongly believe that a
// listener is secured or removed.
func (s *Settings) checkOwn(next *config.Broker) error {
	for _, key := range []string{"listeners", "listener.security.protocol.map", "sasl.mechanism.inter.broker.protocol"} {
		now, _ := s.Now().Get(key)
		static, _ := next.WithOwn(nil).Get(key)
		if requested, _ := next.Get(key); requested != now && requested != static {
			return &config.ReadOnlyError{Key: key}
		}
	}
	return cmp.Or(next.CheckPrincipalBuilders(), s.channels.Check(next))
}

// listConfig reports whether a key of a resource is a list, and returns its default value.
func (s *Settings) listConfig(r metadata.ConfigResource, key string) (string, bool) {
	scope, _, ok := scopeOf(r)
	if !ok {
		return "", false
	}
	return s.Now().ListDefault(scope, key)
}

// at returns the configuration with the dynamic values of an image, which this node may not have applied yet.
func (s *Settings) at(img *metadata.Image) *config.Broker {
	now, cluster, node := s.Now(), img.Configs(ClusterResource), img.Configs(s.NodeResource())
	last := s.lastAt.Load()
	if last == nil || last.base != now || !maps.Equal(last.cluster, cluster) || !maps.Equal(last.node, node) {
		result, _ := now.With(cluster, node) // load logs the invalid values
		last = &derivedConfig{now, cluster, node, result}
		s.lastAt.Store(last)
	}
	return last.result
}

// A derivedConfig is a configuration with the inputs that it was derived from.
type derivedConfig struct {
	base          *config.Broker
	cluster, node map[string]string
	result        *config.Broker
}

// topicRules returns the topics' rules according to an image, which this node may not have applied yet.
func (s *Settings) topicRules(img *metadata.Image) func(string) controller.TopicRules {
	c := s.at(img)
	return func(name string) controller.TopicRules {
		t := c.TopicNamed(name, img.TopicConfigs(name))
		return controller.TopicRules{MinISR: t.Int("min.insync.replicas"), Unclean: t.Bool("unclean.leader.election.enable")}
	}
}

// topicPolicy leaves out this node's own dynamic values, so that the rules do not change with the active controller.
func (s *Settings) topicPolicy(img *metadata.Image) *config.TopicPolicy {
	c, _ := s.Now().With(img.Configs(ClusterResource), nil)
	return c.TopicPolicy()
}

// missingOverrides implements controller.Rules.MissingOverrides.
func (s *Settings) missingOverrides(img *metadata.Image) func(string) map[string]string {
	c := s.at(img)
	return func(name string) map[string]string { return c.MissingOverrides(name, img.TopicConfigs(name)) }
}

func (s *Settings) topicDefaults() (int32, int16) {
	c := s.Now()
	return int32(c.Int("num.partitions")), int16(c.InFile("default.replication.factor"))
}

// RepairSettings returns the settings of self-repair according to an image, which this node may not have applied yet.
func (s *Settings) RepairSettings(img *metadata.Image) controller.RepairSettings {
	c, _ := s.Now().With(img.Configs(ClusterResource), nil)
	return controller.RepairSettings{
		Enabled: c.Bool(selfrepair.EnableKey), Absence: c.Milliseconds("gregor.self.repair.absence.ms"),
		BytesPerSecond: c.Long("gregor.self.repair.bytes.per.second"), MaxMoves: c.Int("gregor.self.repair.max.moves"),
		DiskPercent: c.Int("gregor.self.repair.disk.percent"),
	}
}
