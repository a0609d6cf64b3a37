package config

import (
	"fmt"
	"strings"
)

// A FeatureLevel is the lowest level of a cluster's feature (KIP-584) at which a key has its effect.
type FeatureLevel struct {
	Name  string
	Level int16
}

// featureKeys lists the keys that depend on a feature, by the start of their name.
var featureKeys = []struct {
	scope  Scope
	prefix string
	needs  FeatureLevel
}{
	{ScopeBroker, cordonedKey, FeatureLevel{"metadata.version", 30}},
	{ScopeBroker, "group.consumer.", FeatureLevel{"group.version", 1}},
	{ScopeGroup, "consumer.", FeatureLevel{"group.version", 1}},
	{ScopeBroker, "group.streams.", FeatureLevel{"streams.version", 1}},
	{ScopeGroup, "streams.", FeatureLevel{"streams.version", 1}},
	{ScopeBroker, "group.share.", FeatureLevel{"share.version", 1}},
	{ScopeGroup, "share.", FeatureLevel{"share.version", 1}},
	{ScopeBroker, "errors.deadletterqueue.", FeatureLevel{"share.version", 2}},
	{ScopeGroup, "errors.deadletterqueue.", FeatureLevel{"share.version", 2}},
	{ScopeTopic, "errors.deadletterqueue.", FeatureLevel{"share.version", 2}},
}

// FeatureFor returns the feature on which a key depends. ok is false if the key works in every cluster.
func FeatureFor(scope Scope, name string) (_ FeatureLevel, ok bool) {
	for _, k := range featureKeys {
		if k.scope == scope && strings.HasPrefix(name, k.prefix) {
			return k.needs, true
		}
	}
	return FeatureLevel{}, false
}

// Missing returns why a key lacks its effect in a cluster that has the given level of the feature, and what to do. It
// returns "" if the level is sufficient.
func (f FeatureLevel) Missing(level int16) string {
	if level >= f.Level {
		return ""
	}
	return fmt.Sprintf("the key needs %s %d, but the cluster has %d; run `gregor features upgrade %[1]s=%[2]d`", f.Name, f.Level, level)
}
