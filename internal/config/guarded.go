package config

import (
	"slices"
	"strings"
	"sync"
)

// A key is guarded if it decides on retention, durability or security. A node that ignored a misspelling of such a key
// would apply the default, which can delete records, keep too few copies or admit any client. It therefore does not
// start; see FindTypo. This file is the only definition of these keys.

// guardedParts has the words that mark whole groups of keys, so that a new key of a group is guarded too.
var guardedParts = []string{
	".retention.", ".replication.factor.", ".min.isr.", ".ssl.", ".sasl.", ".security.", ".tls.", ".token.",
}

// guardedNames has the other keys, except those in deletingKeys.
var guardedNames = []string{
	// Retention.
	"delete.topic.enable", "gregor.undelete.grace.ms", "log.cleaner.enable", tierEnableKey, TierKey,

	// Durability. A node without its directories starts empty, and one without its controllers forms a new cluster.
	"log.flush.interval.messages", "log.flush.interval.ms", "log.flush.scheduler.interval.ms",
	"min.insync.replicas", "unclean.leader.election.enable", "broker.rack",
	"log.dirs", "log.dir", "metadata.log.dir", "controller.quorum.voters", "controller.quorum.bootstrap.servers",

	// Security. The default listener has neither TLS nor authentication.
	"listeners", "inter.broker.listener.name", "controller.listener.names", "connections.max.reauth.ms",
	"authorizer.class.name", "allow.everyone.if.no.acl.found", "super.users", "principal.builder.class",
	"gregor.console.enable", "gregor.console.allowed.hosts", "gregor.console.changes.enable",
	"gregor.registry.anonymous", "gregor.mirror.secrets.dirs",
}

// guardedKeys returns the guarded broker keys, sorted by name.
var guardedKeys = sync.OnceValue(func() (names []string) {
	for _, k := range Keys(ScopeBroker) {
		inGroup := slices.ContainsFunc(guardedParts, func(part string) bool { return strings.Contains("."+k.Name+".", part) })
		listed := slices.Contains(guardedNames, k.Name) || findDeletingKey(k.Name) >= 0
		isAboutMetrics := strings.HasPrefix(k.Name, "gregor.telemetry.")
		hasEffect := k.Ignored == nil
		if (inGroup || listed) && hasEffect && !isAboutMetrics {
			names = append(names, k.Name)
		}
	}
	return names
})

// IsGuarded reports whether a broker key, which may have a listener prefix, decides on retention, durability or security.
func IsGuarded(name string) bool {
	_, key := ListenerOf(name)
	_, found := slices.BinarySearch(guardedKeys(), key)
	return found
}

// isListenerSecurityKey reports whether a guarded key can be set for one listener.
func isListenerSecurityKey(key string) bool {
	return strings.HasPrefix(key, "ssl.") || key == "principal.builder.class" || isMechanismKey(key)
}

// isMechanismKey reports whether a key can be set for one SASL mechanism of a listener.
func isMechanismKey(key string) bool {
	return strings.HasPrefix(key, "sasl.") || strings.HasPrefix(key, "gregor.sasl.") || key == "connections.max.reauth.ms"
}
