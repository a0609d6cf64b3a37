// Package registrystate reads and writes what the metadata log says about the schema registry.
package registrystate

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

var resource = metadata.ConfigResource{Type: metadata.ResourceBroker, Name: extension.HistoryIDBroker}

// Exists reports whether the cluster has used the built-in registry, so that _schemas is one of its internal topics.
func Exists(img *metadata.Image) bool {
	return img.Configs(resource)[extension.RegistryProgressKey] != ""
}

// Table stores the progress.
var Table = metadata.Table[extension.RegistryProgress]{Resource: resource, Prefix: extension.RegistryProgressKey}

// Of returns the stored progress, or the zero value.
func Of(img *metadata.Image) extension.RegistryProgress {
	return *cmp.Or(Table.Get(img, Table.Prefix), new(extension.RegistryProgress))
}

// Changes returns the records that advance the stored progress to w.
func Changes(img *metadata.Image, w extension.RegistryProgress) []metadata.Record {
	stored := Of(img)
	if w = w.Merge(stored); w == stored && Exists(img) {
		return nil
	}
	return records(&w)
}

// Reset returns the records that replace the stored progress, if there is one. The zero value removes it.
func Reset(img *metadata.Image, w extension.RegistryProgress) []metadata.Record {
	switch {
	case !Exists(img):
		return nil
	case w == extension.RegistryProgress{}:
		return records(nil)
	}
	return records(&w)
}

// records returns the record that stores w, or that removes the progress if w is nil.
func records(w *extension.RegistryProgress) []metadata.Record {
	r := &metadata.ConfigRecord{ResourceType: resource.Type, ResourceName: resource.Name, Name: extension.RegistryProgressKey}
	if w != nil {
		text, _ := json.Marshal(w) // its types cannot fail
		r.Value = new(string(text))
	}
	return []metadata.Record{r}
}

// The levels of extension.RegistryFeature.
const (
	linked    = 1
	listening = 2
)

// Announce returns the feature of a broker whose program includes the registry.
func Announce(hasListener bool) metadata.BrokerFeature {
	if hasListener {
		return metadata.BrokerFeature{Name: extension.RegistryFeature, MaxSupportedVersion: listening}
	}
	return metadata.BrokerFeature{Name: extension.RegistryFeature, MaxSupportedVersion: linked}
}

func reaches(b *metadata.Broker, level int16) bool {
	return slices.ContainsFunc(b.Features, func(f metadata.BrokerFeature) bool {
		return f.Name == extension.RegistryFeature && f.MaxSupportedVersion >= level
	})
}

// HasRegistry reports whether a broker can follow _schemas and validate records.
func HasRegistry(b *metadata.Broker) bool { return reaches(b, linked) }

// Enabled reports whether a broker of the cluster has a registry listener.
func Enabled(img *metadata.Image) bool {
	return slices.ContainsFunc(img.Brokers(), func(b *metadata.Broker) bool { return reaches(b, listening) })
}
