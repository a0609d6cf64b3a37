package config

import (
	"strconv"
	"strings"
)

const (
	perIPKey     = "max.connections.per.ip"
	overridesKey = "max.connections.per.ip.overrides"
)

// ConnectionOverrides returns max.connections.per.ip.overrides as a map from host to connection limit.
func (b *Broker) ConnectionOverrides() map[string]int {
	limits, _ := b.parseOverrides() // checkConnections has validated the value
	return limits
}

// parseOverrides reads host:count,host:count. A host may be an IPv6 address.
func (b *Broker) parseOverrides() (map[string]int, error) {
	text, _ := b.Get(overridesKey)
	limits := map[string]int{}
	for item := range strings.SplitSeq(text, ",") {
		item = strings.TrimSpace(item)
		if item == "" {
			continue
		}
		host, limit, _ := strings.CutLast(item, ":")
		count, err := strconv.ParseInt(strings.TrimSpace(limit), 10, 32)
		if host == "" || err != nil || count < 0 {
			return nil, &ValueError{Key: overridesKey, Value: item, Want: "host:count, with a count of at least 0"}
		}
		limits[strings.Trim(strings.TrimSpace(host), "[]")] = int(count)
	}
	return limits, nil
}

// checkQuotaCallback rejects a quota callback, which gregor could not enforce.
func (b *Broker) checkQuotaCallback() error {
	if class := b.String("client.quota.callback.class"); class != "" {
		return &ValueError{Key: "client.quota.callback.class", Value: class, Want: "no value, because gregor cannot load Java classes; set quotas with gregor quotas or kafka-configs"}
	}
	return nil
}

// checkConnections rejects limits that would block every client.
func (b *Broker) checkConnections() error {
	overrides, err := b.parseOverrides()
	if err != nil {
		return err
	}
	if b.Int(perIPKey) == 0 && len(overrides) == 0 {
		return &ValueError{Key: perIPKey, Value: "0", Want: "at least 1 unless " + overridesKey + " allows some hosts"}
	}
	return nil
}
