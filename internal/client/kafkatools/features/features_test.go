package features

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/tooltest"
)

func TestChanges(t *testing.T) {
	tooltest.WithCluster(t, 1, "", func(f *tooltest.Fixture) {
		groupVersionIs := func(level string) {
			f.Helper()
			if out := f.Succeeds(Main, "@ describe"); !regexp.MustCompile(`group.version .* FinalizedVersionLevel: ` + level).MatchString(out) {
				f.Errorf("want group.version=%s in\n%s", level, out)
			}
		}
		f.Prints(Main, "@ disable --feature group.version --dry-run", "group.version can be disabled.\n")
		groupVersionIs("1")
		f.Prints(Main, "@ downgrade --feature group.version=0", "group.version was downgraded to 0.\n")
		groupVersionIs("0")
		f.Fails(Main, "@ upgrade --feature group.version=1 --feature unknown=1", "2 out of 2 operation(s) failed.")
		f.Prints(Main, "@ upgrade --feature group.version=1", "group.version was upgraded to 1.\n")
		groupVersionIs("1")
		f.Fails(Main, "@ downgrade --release-version 3.9", "Could not downgrade metadata.version to 21.")
		f.Fails(Main, "describe", "You must specify either")
	})
}
