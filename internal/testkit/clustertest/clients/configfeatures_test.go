package clients

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestFeatureWarnings(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		ctx := f.Context()
		edits, err := admin.ParseConfigEdits(
			[]string{"errors.deadletterqueue.topic.name=dlq.g", "share.delivery.count.limit=3"}, []string{"errors.deadletterqueue.copy.record.enable"})
		f.must(err)
		plan, err := f.admin.PlanConfigs(ctx, admin.ConfigResource{Kind: admin.GroupConfigs, Name: "g"}, edits, false)
		f.must(err)
		f.equal(len(f.admin.FeatureWarnings(ctx, plan)), 0)

		downgrade, err := f.admin.PlanFeatures(ctx, admin.FeatureOptions{Levels: map[string]int16{"share.version": 1}, Downgrade: true})
		f.must(err)
		f.must(f.admin.UpdateFeatures(ctx, downgrade))
		f.equal(f.admin.FeatureWarnings(ctx, plan), []string{"errors.deadletterqueue.topic.name has no effect yet: " +
			"the key needs share.version 2, but the cluster has 1; run `gregor features upgrade share.version=2`"})
	})
}
