package config

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
)

// checkCombinations returns the first of combinationErrors.
func (b *Broker) checkCombinations() error { return cmp.Or(b.combinationErrors()...) }

// combinationErrors enforces the rules that involve several keys or that keys.tsv cannot express. They apply to dynamic
// values too. The result has a nil element for each rule that holds.
func (b *Broker) combinationErrors() []error {
	return slices.Concat(
		b.familyErrors("log.retention.ms", math.MinInt64), b.familyErrors("log.roll.ms", 1),
		b.familyErrors("log.roll.jitter.ms", 0), b.familyErrors("log.flush.interval.ms", 0),
		[]error{
			b.checkLoadFactor(), b.checkCleaner(), b.checkQuotaCallback(), b.checkPolicyNames(), b.checkConnections(),
			b.checkAssignors(), b.checkShareGroups(), b.checkStreamsGroups(), b.checkConsumerGroups(), b.Topic(nil).checkCombinations(),
		})
}

// familyErrors reports the members of a family that are below least, and a retention of 0.
func (b *Broker) familyErrors(name string, least int64) (errs []error) {
	for _, m := range families[name] {
		text, ok := b.Get(m.name)
		if n, _ := strconv.ParseInt(text, 10, 64); ok && (n < least || name == "log.retention.ms" && n == 0) {
			errs = append(errs, &ValueError{Key: m.name, Value: text, Want: familyWants[name]})
		}
	}
	return errs
}

func (b *Broker) checkLoadFactor() error {
	const key = "log.cleaner.io.buffer.load.factor"
	if factor := b.Double(key); factor <= 0 || factor > 1 {
		return &ValueError{Key: key, Value: formatDouble(factor), Want: "above 0, at most 1"}
	}
	return nil
}

// checkCleaner checks that each cleaner thread gets an offset map of a usable size.
func (b *Broker) checkCleaner() error {
	const bufferKey = "log.cleaner.dedupe.buffer.size"
	size, threads := b.Long(bufferKey), b.Int("log.cleaner.threads")
	if b.Bool("log.cleaner.enable") && threads > 0 && size/int64(threads) <= 1<<20 {
		return &ValueError{Key: bufferKey, Value: strconv.FormatInt(size, 10),
			Want: fmt.Sprintf("more than 1 MiB per cleaner thread (log.cleaner.threads=%d)", threads)}
	}
	return nil
}

var familyWants = map[string]string{
	"log.retention.ms":      "at least 1, or -1 for no limit",
	"log.roll.ms":           "at least 1",
	"log.roll.jitter.ms":    "at least 0",
	"log.flush.interval.ms": "at least 0",
}

// staticErrors enforces the rules for keys that can be set only in server.properties. The result may have nil elements
// and duplicates.
func (b *Broker) staticErrors() (errs []error) {
	node, broker := b.Int("node.id"), b.Int("broker.id")
	if b.IsSet("node.id") && b.IsSet("broker.id") && node != broker {
		errs = append(errs, fmt.Errorf("node.id=%d and broker.id=%d: want the same ID in both, or only node.id", node, broker))
	}
	for _, key := range []string{"offsets.topic.compression.codec", "share.coordinator.state.topic.compression.codec"} {
		if codec := b.Int(key); codec < 0 || codec > 4 {
			errs = append(errs, fmt.Errorf("%s=%d: want 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)", key, codec))
		}
	}
	if acks, ok := b.static["offsets.commit.required.acks"]; ok && trim(acks) != "-1" {
		errs = append(errs, fmt.Errorf("offsets.commit.required.acks=%s: gregor acknowledges offsets when all in-sync replicas have them; want -1, or remove the key", acks))
	}
	_, httpErr := b.HTTPListener()
	_, registryErr := b.RegistryListener()
	return slices.Concat(errs, b.listenerErrors(), b.policyClassErrors(), []error{b.checkLogDirs(), b.checkCordoned(nil), httpErr, registryErr, b.checkVoters(), b.checkAuthorizer(), b.checkSuperUsers()})
}

// listenerErrors checks the syntax of each key that defines listeners, and then how the keys fit together.
func (b *Broker) listenerErrors() []error {
	_, own := parseEndpoints("listeners", b.List("listeners"))
	_, advertised := parseEndpoints("advertised.listeners", b.List("advertised.listeners"))
	_, protocols := parseProtocolMap(b.String(protocolMapKey))
	if cmp.Or(own, advertised, protocols) != nil {
		return []error{own, advertised, protocols}
	}
	if !b.IsBroker() && !b.Mode().Controller() {
		return []error{errors.New("process.roles=controller: want a listener that is listed in controller.listener.names, and either controller.quorum.voters or controller.quorum.bootstrap.servers")}
	}
	listeners, err := b.Listeners()
	if listeners == nil {
		return []error{err}
	}
	return append(b.protocolErrors(listeners), err)
}

func (b *Broker) checkLogDirs() error {
	dirs := b.LogDirs()
	if len(dirs) == 0 || slices.Contains(dirs, "") {
		return errors.New("log.dirs is empty: want at least one directory, and no empty item")
	}
	for i, dir := range dirs {
		if j := slices.IndexFunc(dirs[:i], func(other string) bool { return sameDir(other, dir) }); j >= 0 {
			return fmt.Errorf("log.dirs: log directory %s is configured twice, also as %s", dir, dirs[j])
		}
	}
	return nil
}
