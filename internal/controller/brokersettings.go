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
// therefore announces its replication settings when it registers.
const (
	minISRKey = "min.insync.replicas"
	factorKey = "default.replication.factor"
)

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

// AnnouncedChoices returns the features that tell the replication defaults that a broker's file sets from those that it
// leaves open. inFile returns 0 for the latter.
func AnnouncedChoices(inFile func(key string) int) (features []metadata.BrokerFeature) {
	for _, key := range []string{factorKey, minISRKey} {
		if value := inFile(key); value > 0 {
			features = append(features, metadata.BrokerFeature{
				Name:                extension.ChosenFeaturePrefix + key,
				MaxSupportedVersion: int16(min(value, math.MaxInt16)),
			})
		}
	}
	return features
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
	return b.FeatureLevel(extension.SettingFeaturePrefix + key)
}

// hasMinISR reports whether a broker's static min.insync.replicas is known to be value.
func hasMinISR(b *metadata.Broker, value int) bool { return announced(b, minISRKey) == value }

// highestChosen returns the highest value of a key in the files of the registered brokers, or 0 if none sets it.
func highestChosen(img *metadata.Image, key string) (highest int) {
	for _, b := range img.Brokers() {
		highest = max(highest, b.FeatureLevel(extension.ChosenFeaturePrefix+key))
	}
	return highest
}

// minISRInFiles returns the highest min.insync.replicas that the file of this controller or of a registered broker
// sets, or 0 if none does.
func minISRInFiles(img *metadata.Image, rules *Rules) int {
	highest := max(rules.MinISR, highestChosen(img, minISRKey))
	for _, b := range img.Brokers() {
		// An earlier release announces no choices, but a value above the default must be one.
		if value := announced(b, minISRKey); value > 1 {
			highest = max(highest, value)
		}
	}
	return highest
}

// highestMinISR returns the highest static min.insync.replicas of this controller and the registered brokers.
func highestMinISR(img *metadata.Image, rules *Rules) int { return max(minISRInFiles(img, rules), 1) }

// knowsFiles reports whether a broker is unfenced, and all unfenced ones have announced their settings. Kafka's do not.
func knowsFiles(img *metadata.Image) bool {
	unfenced := slices.DeleteFunc(img.Brokers(), func(b *metadata.Broker) bool { return b.Fenced })
	isUnknown := func(b *metadata.Broker) bool { return announced(b, minISRKey) == 0 }
	return len(unfenced) > 0 && !slices.ContainsFunc(unfenced, isUnknown)
}
