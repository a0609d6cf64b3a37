package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// FeatureWarnings returns a warning for each key that a plan sets although its feature is disabled. Brokers accept most
// such keys, so that they can be set before an upgrade. It returns nothing if the features cannot be read.
func (c *Client) FeatureWarnings(ctx context.Context, plan *ConfigPlan) (warnings []string) {
	scope, hasScope := plan.Resource.Kind.Scope()
	var features map[string]Feature
	for _, e := range plan.edits {
		needs, depends := config.FeatureFor(scope, e.Key)
		if !hasScope || !depends || e.Op == kmsg.IncrementalAlterConfigOpDelete {
			continue
		}
		if features == nil {
			features, _ = describeFeatures(ctx, c.kafka)
		}
		// A release that does not support the level enables the key in another way, or not at all.
		if f := features[needs.Name]; f.Level < needs.Level && needs.Level <= f.MaxLevel {
			warnings = append(warnings, fmt.Sprintf("%s has no effect yet: %s", e.Key, needs.Missing(f.Level)))
		}
	}
	return warnings
}
