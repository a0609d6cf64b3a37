package ownership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
)

// A Retention holds the effective settings by which a topic's records are deleted.
type Retention struct {
	Policy             string `json:"cleanup.policy"`
	Ms                 int64  `json:"retention.ms"`
	Bytes              int64  `json:"retention.bytes"`
	MinCompactionLagMs int64  `json:"min.compaction.lag.ms"`
	TombstoneMs        int64  `json:"delete.retention.ms"`
	Tiered             bool   `json:"remote.storage.enable,omitempty"`
}

// RetentionOf returns the Retention of a topic with the given configs.
func RetentionOf(c *config.Broker, own map[string]string) Retention {
	t := c.Topic(own)
	return Retention{
		Policy: strings.Join(t.List("cleanup.policy"), ","), Ms: t.Long("retention.ms"), Bytes: t.Long("retention.bytes"),
		MinCompactionLagMs: t.Long("min.compaction.lag.ms"), TombstoneMs: t.Long("delete.retention.ms"), Tiered: t.Bool("remote.storage.enable"),
	}
}

func (r Retention) has(policy string) bool {
	return slices.Contains(strings.Split(r.Policy, ","), policy)
}

// ReplacedPolicy reports whether each of the two cleanup policies deletes records that the other keeps.
func (r Retention) ReplacedPolicy(next Retention) bool {
	return r.addsPolicyTo(next) && next.addsPolicyTo(r)
}

func (r Retention) addsPolicyTo(other Retention) bool {
	return config.DeletesMore("cleanup.policy", r.Policy, other.Policy)
}

// ShortenedBy returns the changes to next, as key=value, after which it keeps all records that r keeps. None of them deletes
// a record that next keeps, because either of the two may be what the user wants.
func (r Retention) ShortenedBy(next Retention) (list []string) {
	switch {
	case r.ReplacedPolicy(next):
		list = append(list, "cleanup.policy=")
	case next.addsPolicyTo(r):
		list = append(list, "cleanup.policy="+r.Policy)
	}
	limit := func(policy, key string, before, after int64) {
		if r.has(policy) && next.has(policy) && config.DeletesMore(key, fmt.Sprint(after), fmt.Sprint(before)) {
			list = append(list, fmt.Sprintf("%s=%d", key, before))
		}
	}
	limit("delete", "retention.ms", r.Ms, next.Ms)
	limit("delete", "retention.bytes", r.Bytes, next.Bytes)
	limit("compact", "min.compaction.lag.ms", r.MinCompactionLagMs, next.MinCompactionLagMs)
	limit("compact", "delete.retention.ms", r.TombstoneMs, next.TombstoneMs)
	if r.Tiered && !next.Tiered {
		list = append(list, "remote.storage.enable=true")
	}
	return list
}
