package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// keyLiteral matches a string literal that could be a key.
var keyLiteral = regexp.MustCompile(`"([a-z][a-z0-9]*(?:\.[a-z0-9]+)*)"`)

// readHere are keys that this package reads itself.
var readHere = []string{
	"config.providers",
	"delegation.token.secret.key",
	"early.start.listeners", "principal.builder.class", "inter.broker.listener.name", "security.inter.broker.protocol",
	"super.users", "listeners", "advertised.listeners", "listener.security.protocol.map", "controller.listener.names",
	"node.id", "broker.id", "process.roles", "log.dirs", "log.dir", "cordoned.log.dirs", "gregor.http.listener",
	"max.connections.per.ip.overrides", "controller.quorum.voters", "controller.quorum.auto.join.enable", "group.consumer.assignors",
	"client.quota.callback.class", UnprotectedKey, RestoredDefaultsKey, MirrorSecretDirsKey,
	RegistryListenerKey, RegistryLevelKey, keyValidationKey, valueValidationKey, payloadValidationKey,
	"confluent.key.subject.name.strategy", "confluent.value.subject.name.strategy",
	TierKey, tierEnableKey, storageClassKey, storagePrefixKey, catalogClassKey, catalogPrefixKey,
	"group.streams.assignors", "group.streams.assignor.name", "group.streams.topology.description.plugin.class",
	"group.streams.min.assignment.interval.ms", "group.streams.min.heartbeat.interval.ms", "group.streams.min.session.timeout.ms",
	"group.streams.max.assignment.interval.ms", "group.streams.max.heartbeat.interval.ms", "group.streams.max.session.timeout.ms",
	"group.streams.max.standby.replicas", "group.streams.min.task.offset.interval.ms",
	"group.share.assignors",
	"group.share.delivery.count.limit", "group.share.partition.max.record.locks", "group.share.record.lock.duration.ms",
	"group.share.auto.offset.reset", "group.share.isolation.level", "group.share.renew.acknowledge.enable",
	"group.share.min.delivery.count.limit", "group.share.min.partition.max.record.locks", "group.share.min.record.lock.duration.ms",
	"group.share.max.delivery.count.limit", "group.share.max.partition.max.record.locks", "group.share.max.record.lock.duration.ms",
	"group.errors.deadletterqueue.copy.record.enable", "group.errors.deadletterqueue.topic.name",
	"group.share.min.assignment.interval.ms", "group.share.min.heartbeat.interval.ms", "group.share.min.session.timeout.ms",
	"group.share.max.assignment.interval.ms", "group.share.max.heartbeat.interval.ms", "group.share.max.session.timeout.ms",
	"group.consumer.min.assignment.interval.ms", "group.consumer.min.heartbeat.interval.ms", "group.consumer.min.session.timeout.ms",
	"group.consumer.max.assignment.interval.ms", "group.consumer.max.heartbeat.interval.ms", "group.consumer.max.session.timeout.ms",
}

// usedKeys returns the keys that appear in the source of the other packages. A topic key also marks the broker keys
// that supply its default.
func usedKeys(t *testing.T) map[string]bool {
	t.Helper()
	used := make(map[string]bool)
	for _, name := range slices.Concat(readHere, policyKeys, policyClassKeys) {
		used[name] = true
	}
	for _, internal := range append(slices.Clone(InternalTopics), SchemasTopic) {
		for _, name := range []string{internal.PartitionsKey, internal.FactorKey, internal.MinISRKey, internal.segmentBytesKey} {
			used[name] = true
		}
	}
	root := filepath.Join("..", "..")
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "config" || d.Name() == "testdata" || strings.HasPrefix(d.Name(), ".") && path != root):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, m := range keyLiteral.FindAllStringSubmatch(string(source), -1) {
			markUsed(used, m[1])
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return used
}

func markUsed(used map[string]bool, literal string) {
	used[literal] = true
	if k, ok := Lookup(ScopeTopic, literal); ok && k.BrokerKey != "" {
		used[k.BrokerKey] = true
		for _, m := range families[k.BrokerKey] {
			used[m.name] = true
		}
	}
}

// docs.tsv marks a key as ignored exactly if no code reads it. The warnings about keys without effect rely on that.
func TestIgnoredKeysAreTheUnusedOnes(t *testing.T) {
	used := usedKeys(t)
	for _, k := range slices.Concat(Keys(ScopeBroker), Keys(ScopeTopic), Keys(ScopeGroup)) {
		name := k.Name
		if k.Scope == ScopeGroup {
			name = "group." + name // the code names the broker key that a group key overrides
		}
		switch {
		case k.Ignored != nil && used[name]:
			t.Errorf("%s is read, but docs.tsv marks it as ignored", k.Name)
		case k.Ignored == nil && !used[name]:
			t.Errorf("%s is never read, but docs.tsv does not mark it as ignored", k.Name)
		}
	}
}
