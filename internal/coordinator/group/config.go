package group

import (
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// Config holds the settings of the coordinator, named as in server.properties.
type Config struct {
	MinSessionTimeout     time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout     time.Duration // group.max.session.timeout.ms
	InitialRebalanceDelay time.Duration // group.initial.rebalance.delay.ms
	MaxSize               int           // group.max.size: maximum number of members
	OffsetMetadataMax     int           // offset.metadata.max.bytes
	OffsetsRetention      time.Duration // offsets.retention.minutes
	ExpiryInterval        time.Duration // offsets.retention.check.interval.ms
	MaxGroups             int           // gregor.groups.max

	ConsumerMaxSize    int           // group.consumer.max.size
	Assignors          []string      // group.consumer.assignors
	Upgrade, Downgrade bool          // group.consumer.migration.policy
	PatternRefresh     time.Duration // group.consumer.regex.refresh.interval.ms

	ShareMaxSize  int           // group.share.max.size
	ShareRetryMax time.Duration // group.share.initialize.retry.interval.ms
}

// Settings are the settings that each consumer group can override. A share group has the same ones, with the prefix share.
type Settings struct {
	SessionTimeout     time.Duration // consumer.session.timeout.ms
	HeartbeatInterval  time.Duration // consumer.heartbeat.interval.ms
	AssignmentInterval time.Duration // consumer.assignment.interval.ms
}

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	return Config{
		MinSessionTimeout:     6 * time.Second,
		MaxSessionTimeout:     30 * time.Minute,
		InitialRebalanceDelay: 3 * time.Second,
		MaxSize:               math.MaxInt32,
		OffsetMetadataMax:     4096,
		OffsetsRetention:      7 * 24 * time.Hour,
		ExpiryInterval:        10 * time.Minute,
		MaxGroups:             1_000_000,
		ConsumerMaxSize:       math.MaxInt32,
		Assignors:             []string{consumer.Uniform, consumer.Range},
		Upgrade:               true,
		Downgrade:             true,
		PatternRefresh:        10 * time.Minute,
		ShareMaxSize:          200,
		ShareRetryMax:         30 * time.Second,
	}
}

func defaultShareSettings(string) Settings {
	return Settings{45 * time.Second, 5 * time.Second, time.Second}
}

// newMemberTimeout limits how long a new member waits for its first generation. It replaces the session timeout,
// because the member cannot send heartbeats yet.
const newMemberTimeout = 5 * time.Minute
