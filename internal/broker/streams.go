package broker

import (
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

func (b *Broker) streamsOptions(c *config.Broker) group.StreamsOptions {
	return group.StreamsOptions{MaxSize: c.Int("group.streams.max.size"), Settings: b.streamsSettings, StoreDescriptions: c.StoresTopologyDescriptions()}
}

// streamsSettings returns the current settings of a streams group.
func (b *Broker) streamsSettings(id string) streams.Settings {
	c, own := b.settings.now(), b.quorum.Image().Configs(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: id})
	return streams.Settings{
		SessionTimeout:        c.GroupMilliseconds(own, "group.streams.session.timeout.ms"),
		HeartbeatInterval:     c.GroupMilliseconds(own, "group.streams.heartbeat.interval.ms"),
		AssignmentInterval:    c.GroupMilliseconds(own, "group.streams.assignment.interval.ms"),
		InitialDelay:          c.GroupMilliseconds(own, "group.streams.initial.rebalance.delay.ms"),
		TaskOffsetInterval:    c.GroupMilliseconds(own, "group.streams.task.offset.interval.ms"),
		AcceptableRecoveryLag: c.GroupLong(own, "group.streams.acceptable.recovery.lag"),
		Standbys:              int(c.GroupLong(own, "group.streams.num.standby.replicas")),
		RackTags:              c.GroupList(own, "group.streams.rack.aware.assignment.tags"),
	}
}
