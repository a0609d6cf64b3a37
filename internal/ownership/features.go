package ownership

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// IsTiered reports whether a topic keeps records in a remote store.
func IsTiered(img *metadata.Image, topic string) bool {
	return strings.EqualFold(strings.TrimSpace(img.TopicConfigs(topic)["remote.storage.enable"]), "true")
}

// checkTiered rejects directories with partitions of tiered topics on a broker without tiered storage. Their oldest
// records may exist only in the remote store. The broker would hide those records and raise the log start offset, after
// which a leader with tiered storage deletes them.
//
// In a cluster with Kafka's controllers, a topic can become tiered while gregor has a complete replica of it. That
// deserves only a warning, so a node that shares the metadata is rejected only if its directories have been tiered.
func (v *Result) checkTiered(e *Inputs, allowed bool) {
	if e.Tiering {
		return
	}
	tiered := make(map[string]bool)
	for _, d := range e.Logs.Dirs {
		for _, at := range d.Partitions {
			if t := e.Image.Topic(at.Partition.Topic); t != nil && IsTiered(e.Image, t.Name) && (at.IDErr != nil || at.TopicID == t.ID) {
				tiered[t.Name] = true
			}
		}
	}
	if len(tiered) == 0 {
		return
	}
	problem := "tiered storage is not configured on this broker, but these topics have remote.storage.enable=true: " + strings.Join(slices.Sorted(maps.Keys(tiered)), ", ")
	mayLackRecords := !e.Mode.Shared() || e.RemoteIndexCache != "" || len(e.StartsBelowSegments) > 0
	if !allowed && mayLackRecords {
		v.Errors = append(v.Errors, fmt.Errorf("%w: %s. Records that exist only in the remote store would be missing. Name the store "+
			"with --tier, or with remote.log.storage.system.enable=true and the rsm.config.* keys that Kafka used. To lose their remote records permanently, start with %s",
			ErrRejected, problem, localOnlyFlag))
	} else if !e.partial() {
		v.Warnings = append(v.Warnings, problem+". Only their local records are served")
	}
}

// latestFeatures returns an image with the features and the migration state at the end of the local metadata log.
func (e *Inputs) latestFeatures() *metadata.Image {
	if !e.partial() || len(e.Metadata.FeatureRecords) == 0 {
		return e.Image
	}
	img, _, err := e.Image.Apply(e.Metadata.FeatureRecords, e.Metadata.End-1, e.Image.Epoch)
	if err != nil {
		return e.Image // the quorum reports the record if it is committed
	}
	return img
}

// featureErrors reports finalized features that gregor does not implement, on a node that would become the controller of
// such metadata. For other nodes, the active controller checks the features when they register.
func featureErrors(e *Inputs) (errs []error) {
	if e.Mode == mode.Observer || e.Mode == mode.Voter && !e.Metadata.LedByKafka {
		return nil
	}
	img := e.latestFeatures()
	supported := make(map[string]int16)
	for _, f := range metadata.BrokerFeatures() {
		supported[f.Name] = f.MaxSupportedVersion
	}
	for _, name := range slices.Sorted(maps.Keys(img.Features())) {
		if level := img.Feature(name); level > supported[name] {
			errs = append(errs, fmt.Errorf("%w: the metadata log %s has the feature %s at level %d, but gregor supports it only up to level %d. "+
				"Downgrade the feature with Apache Kafka, or upgrade gregor", ErrRejected, e.Metadata.Dir, name, level, supported[name]))
		}
	}
	return errs
}
