package liveness

import (
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

const (
	// HeartbeatInterval is the default interval of a broker that wants its silence to be detected early.
	HeartbeatInterval = 500 * time.Millisecond

	// SilenceLimit is how long such a broker may be silent. It covers a pause of one second together with a lost packet
	// on a slow network.
	SilenceLimit = missedHeartbeats * HeartbeatInterval

	missedHeartbeats = 5
)

// Announce returns the feature that a broker adds to its registration to allow the verdict Silent. It is part of the
// registration so that a new active controller knows it without ever having heard from the broker.
func Announce(interval time.Duration) metadata.BrokerFeature {
	return metadata.BrokerFeature{
		Name:                extension.HeartbeatIntervalFeature,
		MaxSupportedVersion: int16(min(interval.Milliseconds(), math.MaxInt16)),
	}
}

// LimitFor returns how long a broker that has announced a heartbeat interval may be silent.
func LimitFor(interval time.Duration) time.Duration {
	return max(SilenceLimit, missedHeartbeats*interval)
}

// SilenceLimitOf returns how long a broker may be silent, or 0 if only its session limits that.
func SilenceLimitOf(b *metadata.Broker) time.Duration {
	for _, f := range b.Features {
		if f.Name == extension.HeartbeatIntervalFeature {
			return LimitFor(time.Duration(f.MaxSupportedVersion) * time.Millisecond)
		}
	}
	return 0
}
