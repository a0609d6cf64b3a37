package settings

import (
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Settings holds the effective configuration: the static one, overridden by the dynamic values in the metadata.
type Settings struct {
	nodeID   int32
	current  atomic.Pointer[config.Broker]
	logs     *logdir.Manager
	channels *channels.Set
	logger   *slog.Logger
	former   Former // nil on a dedicated controller

	// lastLogConfig saves parsing the same values for each of thousands of logs that are loaded or created together.
	lastLogConfig atomic.Pointer[derivedLogConfig]
	// lastAt saves validating the same dynamic values for each of the controller's decisions.
	lastAt atomic.Pointer[derivedConfig]

	rollback atomic.Pointer[ownership.Rollback] // nil without tiered storage; see KeepTiered

	keptRemote  sync.Map   // []remote.Partition by topic ID; see FindRemoteRecords
	replacing   sync.Mutex // held from reading current until its successor is stored
	configuring sync.Mutex // held while a topic's configuration is derived and given to its logs

	ignoresCase bool // the file system of a log directory does
}

// New returns the settings of the node that has opened logs. They have no dynamic values until Load is called.
func New(static *config.Broker, logs *logdir.Manager, channels *channels.Set, logger *slog.Logger) *Settings {
	s := &Settings{nodeID: logs.NodeID(), logs: logs, channels: channels, logger: logger, ignoresCase: logs.IgnoresCase()}
	s.current.Store(static.WithNodeID(s.nodeID))
	return s
}

// Now returns the current configuration, which is immutable.
func (s *Settings) Now() *config.Broker { return s.current.Load() }

// ClusterResource holds the cluster-wide dynamic broker configs.
var ClusterResource = metadata.ConfigResource{Type: metadata.ResourceBroker}

// NodeResource returns the resource that holds this node's own dynamic configs.
func (s *Settings) NodeResource() metadata.ConfigResource {
	return metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(s.nodeID))}
}

// Load applies the dynamic values of an image.
func (s *Settings) Load(img *metadata.Image) {
	s.replacing.Lock()
	defer s.replacing.Unlock()
	next, rejected := s.Now().WithRegistry(registrystate.Exists(img)).With(img.Configs(ClusterResource), img.Configs(s.NodeResource()))
	for _, err := range rejected {
		s.logger.Warn("ignoring an invalid dynamic config", "err", err)
	}
	if restored := next.Restored(); len(restored) > 0 && !maps.Equal(restored, s.Now().Restored()) {
		s.logger.Warn("settings from the restore of this cluster replace this node's own, which would delete more; to end that, "+
			"configure all brokers and run: gregor configs delete cluster "+config.RestoredDefaultsKey, "settings", restored.String())
	}
	s.current.Store(next)
	s.channels.Reconfigure(next)
}

// Hold replaces the values that stand in for absent retention keys. The caller reconfigures the logs.
func (s *Settings) Hold(values config.Defaults) {
	s.replacing.Lock()
	defer s.replacing.Unlock()
	s.current.Store(s.Now().WithHeld(values))
}

// Concerns reports whether a config resource applies to this node.
func (s *Settings) Concerns(r metadata.ConfigResource) bool {
	return r == ClusterResource || r == s.NodeResource()
}

// ChangedBy reports whether Load must be called after a delta.
func (s *Settings) ChangedBy(d *metadata.Delta) bool {
	return slices.ContainsFunc(d.Configs, s.Concerns) || len(d.Configs) > 0 && registrystate.Exists(d.After) != (s.Now().InternalTopic(topic.Schemas) != nil)
}

// Former is the part of undelete.Keeper that keeps replaced retention settings in effect.
type Former interface {
	Extend(*metadata.Topic, commitlog.Config) commitlog.Config
}

// UseFormer must be called before the logs are loaded.
func (s *Settings) UseFormer(f Former) { s.former = f }

// LogConfig returns the effective log configuration of a topic.
func (s *Settings) LogConfig(img *metadata.Image, topicName string) commitlog.Config {
	c := s.RequestedLogConfig(img, topicName)
	if t := img.Topic(topicName); t != nil && s.former != nil {
		return s.former.Extend(t, c)
	}
	return c
}

// RequestedLogConfig is LogConfig without the grace period of changed settings.
// A mirrored topic follows its source's log start offset instead of its own retention, so that it does not expire while the
// source is down. During a drill nothing expires, and no new record supersedes one of the copy.
func (s *Settings) RequestedLogConfig(img *metadata.Image, topicName string) commitlog.Config {
	c := s.configured(img, topicName)
	mirrored := mirrorstate.TopicOf(img, img.Topic(topicName))
	if mirrored.ReadOnly() && !mirrored.LocalRetention {
		c.RetentionMs, c.RetentionBytes = -1, -1
	}
	if mirrored.Restorable() {
		c.RetentionMs, c.RetentionBytes, c.MinCompactionLagMs = -1, -1, commitlog.NeverCompact
	}
	return c
}

func (s *Settings) configured(img *metadata.Image, topicName string) commitlog.Config {
	now, own := s.Now(), img.TopicConfigs(topicName)
	if now.InternalTopic(topicName) != nil {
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

// ConfigureTopic applies a topic's configuration to its logs. It does nothing for a deleted topic (nil).
func (s *Settings) ConfigureTopic(img *metadata.Image, t *metadata.Topic) {
	s.configuring.Lock()
	defer s.configuring.Unlock()
	s.configureTopicLocked(img, t)
}

func (s *Settings) configureTopicLocked(img *metadata.Image, t *metadata.Topic) {
	if t != nil {
		s.logs.SetConfig(t.Name, len(t.Partitions), s.LogConfig(img, t.Name))
	}
}

// QuotaWindows returns the windows in which the use of client quotas is measured.
func QuotaWindows(c *config.Broker) quota.Windows {
	return quota.Windows{Count: c.Int("quota.window.num"), Size: time.Duration(c.Int("quota.window.size.seconds")) * time.Second}
}

// OnClusterConfigs calls f, which must not block, after each change to the cluster-wide broker configs.
func OnClusterConfigs(q *quorum.Quorum, f func()) {
	q.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if slices.Contains(d.Configs, ClusterResource) {
			f()
		}
	})
}
