package broker

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
)

// settings holds the effective configuration: the static one, overridden by the dynamic values in the metadata.
type settings struct {
	nodeID   int32
	current  atomic.Pointer[config.Broker]
	channels *channels
	logger   *slog.Logger

	// lastLogConfig saves parsing the same values for each of thousands of logs that are loaded or created together.
	lastLogConfig atomic.Pointer[derivedLogConfig]
	// lastAt saves validating the same dynamic values for each of the controller's decisions.
	lastAt atomic.Pointer[derivedConfig]

	rewind atomic.Pointer[ownership.Rewind] // nil without tiered storage; see findLostTiering

	keptRemote  sync.Map   // []remote.Partition by topic ID; see findRemoteRecords
	configuring sync.Mutex // held while a topic's configuration is derived and given to its logs

	ignoresCase bool // the file system of a log directory does
}

func newSettings(static *config.Broker, nodeID int32, channels *channels, logger *slog.Logger) *settings {
	s := &settings{nodeID: nodeID, channels: channels, logger: logger}
	s.current.Store(static)
	return s
}

func (s *settings) now() *config.Broker { return s.current.Load() }

// clusterResource and nodeResource hold the dynamic broker configs.
var clusterResource = metadata.ConfigResource{Type: metadata.ResourceBroker}

func (s *settings) nodeResource() metadata.ConfigResource {
	return metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(s.nodeID))}
}

// load applies the dynamic values of an image.
func (s *settings) load(img *metadata.Image) {
	next, rejected := s.now().With(img.Configs(clusterResource), img.Configs(s.nodeResource()))
	for _, err := range rejected {
		s.logger.Warn("ignoring an invalid dynamic config", "err", err)
	}
	if restored := next.Restored(); len(restored) > 0 && !maps.Equal(restored, s.now().Restored()) {
		s.logger.Warn("settings from the restore of this cluster replace this node's own, which would delete more; to end that, "+
			"configure all brokers and run: gregor configs delete cluster "+config.RestoredDefaultsKey, "settings", restored.String())
	}
	s.current.Store(next)
	s.channels.reconfigure(next)
}

// concerns reports whether a config resource applies to this node.
func (s *settings) concerns(r metadata.ConfigResource) bool {
	return r == clusterResource || r == s.nodeResource()
}

// logConfig returns the effective log configuration of a topic.
func (s *settings) logConfig(img *metadata.Image, topicName string) commitlog.Config {
	now, own := s.now(), img.TopicConfigs(topicName)
	if config.InternalTopicNamed(topicName) != nil {
		return logdir.LogConfig(now.TopicNamed(topicName, own))
	}
	last := s.lastLogConfig.Load()
	if last == nil || last.broker != now || !maps.Equal(last.topic, own) {
		last = &derivedLogConfig{now, own, logdir.LogConfig(now.Topic(own))}
		s.lastLogConfig.Store(last)
	}
	c := last.log
	c.Tiered = c.Tiered || s.wasTiered(topicName)
	return s.keepingRemote(img.Topic(topicName), c)
}

// A derivedLogConfig is a log configuration with the inputs that it was derived from.
type derivedLogConfig struct {
	broker *config.Broker
	topic  map[string]string
	log    commitlog.Config
}

// rules returns the controller's view of the configuration.
func (s *settings) rules() controller.Rules {
	rules := controller.Rules{Tokens: tokenRules(s.now()), TopicDefaults: s.topicDefaults, ValidateConfigs: s.validate, ListConfig: s.listConfig, Topics: s.topicRules}
	rules.IgnoresCase = s.ignoresCase
	rules.MissingOverrides = s.missingOverrides
	voters, _ := s.now().QuorumVoters() // checked at startup
	for _, v := range voters {
		rules.Controllers = append(rules.Controllers, v.ID)
	}
	if !s.now().IsBroker() {
		rules.Controllers = append(rules.Controllers, s.nodeID)
	}
	return rules
}

// validate checks the complete configuration that a resource would have.
func (s *settings) validate(r metadata.ConfigResource, configs map[string]string) error {
	switch r.Type {
	case metadata.ResourceTopic:
		return s.now().ValidateTopic(configs)
	case metadata.ResourceBroker:
		if !s.concerns(r) {
			return config.ValidateEachDynamic(configs, true) // that broker ignores and logs values that conflict with its file
		}
		if err := s.now().ValidateDynamic(configs, r.Name != ""); err != nil || r.Name == "" {
			return err
		}
		return s.checkOwn(s.now().WithOwn(configs))
	case metadata.ResourceGroup:
		return s.now().ValidateGroup(configs)
	case metadata.ResourceClientMetrics:
		return subscriptionError(config.ValidateClientMetrics(configs))
	}
	return fmt.Errorf("configs of resource type %d cannot be set", r.Type)
}

// checkOwn rejects changes to this node that would not take effect, so that an operator does not wrongly believe that a
// listener is secured or removed.
func (s *settings) checkOwn(next *config.Broker) error {
	for _, key := range []string{"listeners", "listener.security.protocol.map", "sasl.mechanism.inter.broker.protocol"} {
		now, _ := s.now().Get(key)
		static, _ := next.WithOwn(nil).Get(key)
		if requested, _ := next.Get(key); requested != now && requested != static {
			return &config.ReadOnlyError{Key: key}
		}
	}
	return cmp.Or(next.CheckPrincipalBuilders(), s.channels.check(next))
}

// subscriptionError converts the client metrics errors that Kafka reports as INVALID_REQUEST instead of INVALID_CONFIG.
func subscriptionError(err error) error {
	if s := (*config.SubscriptionError)(nil); errors.As(err, &s) {
		return &controller.Error{Kind: controller.InvalidRequest, Message: s.Error()}
	}
	return err
}

// listConfig reports whether a key of a resource is a list, and returns its default value.
func (s *settings) listConfig(r metadata.ConfigResource, key string) (string, bool) {
	scope, _, ok := scopeOf(r)
	if !ok {
		return "", false
	}
	return s.now().ListDefault(scope, key)
}

// at returns the configuration with the dynamic values of an image, which this node may not have applied yet.
func (s *settings) at(img *metadata.Image) *config.Broker {
	now, cluster, node := s.now(), img.Configs(clusterResource), img.Configs(s.nodeResource())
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
func (s *settings) topicRules(img *metadata.Image) func(string) controller.TopicRules {
	c := s.at(img)
	return func(name string) controller.TopicRules {
		t := c.TopicNamed(name, img.TopicConfigs(name))
		return controller.TopicRules{MinISR: t.Int("min.insync.replicas"), Unclean: t.Bool("unclean.leader.election.enable")}
	}
}

// missingOverrides implements controller.Rules.MissingOverrides.
func (s *settings) missingOverrides(img *metadata.Image) func(string) map[string]string {
	c := s.at(img)
	return func(name string) map[string]string { return c.MissingOverrides(name, img.TopicConfigs(name)) }
}

func (s *settings) topicDefaults() (int32, int16) {
	c := s.now()
	return int32(c.Int("num.partitions")), int16(c.Int("default.replication.factor"))
}
