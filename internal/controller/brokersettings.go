package controller

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The controller does not see a broker's server.properties, but some of its decisions must respect that file. A broker
// therefore announces min.insync.replicas and the replication settings of the internal topics when it registers.
const minISRKey = "min.insync.replicas"

// AnnouncedSettings returns the features that a broker adds to its registration to announce its static configuration.
// Each supports the levels from 0 to the value of its key and is never finalized, so Kafka's controllers store and
// ignore it.
func AnnouncedSettings(value func(key string) int) (features []metadata.BrokerFeature) {
	for _, s := range slices.Concat(internalFactors, internalMinISRs) {
		if s.topic != topic.RemoteLogMetadata {
			features = append(features, announcement(s.key, value(s.key)))
		}
	}
	return append(features, announcement(minISRKey, value(minISRKey)))
}

// AnnouncedTierSettings returns the features that a broker with tiered storage adds, for __remote_log_metadata.
func AnnouncedTierSettings(replicationFactor, minISR int) []metadata.BrokerFeature {
	t := config.InternalTopicNamed(topic.RemoteLogMetadata)
	return []metadata.BrokerFeature{announcement(t.FactorKey, replicationFactor), announcement(t.MinISRKey, minISR)}
}

func announcement(key string, value int) metadata.BrokerFeature {
	return metadata.BrokerFeature{
		Name:                extension.SettingFeaturePrefix + key,
		MaxSupportedVersion: int16(min(value, math.MaxInt16)),
	}
}

// announced returns a broker's value of a key, or 0 for a broker that announces none, such as one of Apache Kafka.
func announced(b *metadata.Broker, key string) int {
	return featureLevel(b, extension.SettingFeaturePrefix+key)
}

// featureLevel returns the highest level that a broker supports, or 0. The broker may be nil.
func featureLevel(b *metadata.Broker, name string) int {
	if b == nil {
		return 0
	}
	if i := slices.IndexFunc(b.Features, func(f metadata.BrokerFeature) bool { return f.Name == name }); i >= 0 {
		return int(b.Features[i].MaxSupportedVersion)
	}
	return 0
}
