package kafkatools_test

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/features"
)

func TestFeatureChanges(t *testing.T) {
	withCluster(t, 1, "", func(f *fixture) {
		groupVersionIs := func(level string) {
			f.Helper()
			if out := f.Succeeds(features.Main, "@ describe"); !regexp.MustCompile(`group.version .* FinalizedVersionLevel: ` + level).MatchString(out) {
				f.Errorf("want group.version=%s in\n%s", level, out)
			}
		}
		f.Prints(features.Main, "@ disable --feature group.version --dry-run", "group.version can be disabled.\n")
		groupVersionIs("1")
		f.Prints(features.Main, "@ downgrade --feature group.version=0", "group.version was downgraded to 0.\n")
		groupVersionIs("0")
		f.Fails(features.Main, "@ upgrade --feature group.version=1 --feature unknown=1", "2 out of 2 operation(s) failed.")
		f.Prints(features.Main, "@ upgrade --feature group.version=1", "group.version was upgraded to 1.\n")
		groupVersionIs("1")
		f.Fails(features.Main, "@ downgrade --release-version 3.9", "Could not downgrade metadata.version to 21.")
		f.Fails(features.Main, "describe", "You must specify either")
	})
}
