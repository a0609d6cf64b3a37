package undeletestate

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// The keys that set the grace period.
const (
	GraceKey       = "gregor.undelete.grace.ms"
	BrokerDelayKey = "log.segment.delete.delay.ms"
	topicDelayKey  = "file.delete.delay.ms"
)

// A broker announces its grace period as a feature level, because a dedicated controller does not have the brokers'
// configuration. A level up to secondsMax counts seconds, and each level above it counts an hour.
const (
	secondsMax = 20_000
	graceMax   = (math.MaxInt16 - secondsMax) * time.Hour
)

// Announce returns the features of a broker with the given grace period, or none if that is below a second.
func Announce(grace time.Duration) []metadata.BrokerFeature {
	level := grace / time.Second
	switch {
	case level < 1:
		return nil
	case level > secondsMax:
		level = secondsMax + (min(grace, graceMax)+time.Hour-1)/time.Hour
	}
	return []metadata.BrokerFeature{
		{Name: extension.UndeleteFeature, MaxSupportedVersion: int16(level)},
		{Name: extension.ParkedOffsetsFeature, MaxSupportedVersion: 1},
		{Name: extension.HiddenRecordsFeature, MaxSupportedVersion: 1},
	}
}

// announced returns the grace period of a broker, or 0.
func announced(b *metadata.Broker) time.Duration {
	i := slices.IndexFunc(b.Features, func(f metadata.BrokerFeature) bool { return f.Name == extension.UndeleteFeature })
	if i < 0 {
		return 0
	}
	level := time.Duration(b.Features[i].MaxSupportedVersion)
	if level > secondsMax {
		return (level - secondsMax) * time.Hour
	}
	return level * time.Second
}

// CheckBrokers returns an error if a registered broker does not keep the logs of deleted topics.
func CheckBrokers(img *metadata.Image) error {
	brokers := img.Brokers()
	if len(brokers) == 0 {
		return errors.New("no broker is registered")
	}
	for _, b := range brokers {
		if announced(b) == 0 {
			return fmt.Errorf("broker %d does not keep deleted topics: it runs Apache Kafka or an earlier gregor release, is embedded or "+
				"ephemeral, or has %s or %s below a second", b.ID, GraceKey, BrokerDelayKey)
		}
	}
	return nil
}

// Grace returns the grace period of a topic with the given configs, or an error that says why it has none. The first of these
// applies: the topic's delete delay, the cluster-wide dynamic one, and the shortest period of the brokers.
func Grace(img *metadata.Image, configs map[string]string) (time.Duration, error) {
	if err := CheckBrokers(img); err != nil {
		return 0, err
	}
	cluster := img.Configs(metadata.ConfigResource{Type: metadata.ResourceBroker})
	for _, set := range [][2]string{{topicDelayKey, configs[topicDelayKey]}, {BrokerDelayKey, cluster[BrokerDelayKey]}} {
		ms, err := strconv.ParseInt(strings.TrimSpace(set[1]), 10, 64)
		switch {
		case err != nil:
		case ms < 1000:
			return 0, fmt.Errorf("%s is below a second", set[0])
		default:
			return time.Duration(min(ms, graceMax.Milliseconds())) * time.Millisecond, nil
		}
	}
	grace := graceMax
	for _, b := range img.Brokers() {
		grace = min(grace, announced(b))
	}
	return grace, nil
}

// RecordsGrace returns the grace period of the records that a changed setting deletes from a topic with the given
// configs, or an error that says why they have none.
func RecordsGrace(img *metadata.Image, configs map[string]string) (time.Duration, error) {
	grace, err := Grace(img, configs)
	if err != nil {
		return 0, err
	}
	hides := func(f metadata.BrokerFeature) bool { return f.Name == extension.HiddenRecordsFeature }
	for _, b := range img.Brokers() {
		if !slices.ContainsFunc(b.Features, hides) {
			return 0, fmt.Errorf("broker %d does not keep deleted records, because it runs an earlier gregor release", b.ID)
		}
	}
	return grace, nil
}
