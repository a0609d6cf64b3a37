package metadata

import (
	"maps"
	"slices"
	"strings"
)

// Values of ConfigRecord.Origin, which tell a default that the controller has stored from an operator's choice.
//
// Every record replaces the origin of its key. So a value that Kafka or an earlier release writes has OriginUnknown,
// and so has every value in their snapshots. A record without a value can have an origin too: Kafka reads it as the
// deletion of a key that is not set.
const (
	OriginUnknown int8 = 0
	OriginDefault int8 = 1 // the controller sets, changes and removes the value as the cluster changes
	OriginRequest int8 = 2 // an operator has chosen it; stored only where the controller would otherwise have to guess
)

// A keyOrigin is the origin of one key of a resource. Invariant: it is not OriginUnknown, and the list of a resource is
// sorted by key and never modified.
type keyOrigin struct {
	key    string
	origin int8
}

// Origin returns the origin of a key, which need not have a value.
func (i *Image) Origin(r ConfigResource, key string) int8 {
	for _, o := range i.origins.at(r) {
		if o.key == key {
			return o.origin
		}
	}
	return OriginUnknown
}

// DefaultedKeys returns the keys of a resource that have OriginDefault, in order.
func (i *Image) DefaultedKeys(r ConfigResource) (keys []string) {
	for _, o := range i.origins.at(r) {
		if o.origin == OriginDefault {
			keys = append(keys, o.key)
		}
	}
	return keys
}

// SplitTopicConfigs divides TopicConfigs into the values that were chosen for the topic and the defaults that the
// controller has stored on it.
func (i *Image) SplitTopicConfigs(name string) (chosen, defaults map[string]string) {
	all := i.TopicConfigs(name)
	for _, key := range i.DefaultedKeys(ConfigResource{ResourceTopic, name}) {
		value, set := all[key]
		if !set {
			continue
		}
		if defaults == nil {
			chosen, defaults = maps.Clone(all), map[string]string{}
		}
		defaults[key] = value
		delete(chosen, key)
	}
	if defaults == nil {
		return all, nil
	}
	return chosen, defaults
}

// setOrigin applies the origin of a record.
func (e *edit) setOrigin(resource ConfigResource, key string, origin int8) {
	list := e.origins.at(resource)
	if list == nil && origin == OriginUnknown {
		return
	}
	list = slices.DeleteFunc(slices.Clone(list), func(o keyOrigin) bool { return o.key == key })
	if origin != OriginUnknown {
		list = append(list, keyOrigin{key, origin})
		slices.SortFunc(list, func(a, b keyOrigin) int { return strings.Compare(a.key, b.key) })
	}
	if len(list) == 0 {
		e.origins.remove(resource)
		return
	}
	e.origins.put(resource, list)
}
