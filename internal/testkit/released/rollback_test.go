package released

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/golden"
)

// What a release has kept after its metadata went back stays kept: the directory of a forgotten topic, and the records that the
// restored retention would delete.
func TestReleasedRollbacksKeepTheirData(t *testing.T) {
	for _, set := range golden.ReleasedSets() {
		if !set.RolledBack {
			continue
		}
		runSet(t, set.Name(), set, func(f *fixture) {
			f.unpackNodes()
			segment := f.forgottenSegment()
			for _, when := range []string{"after the upgrade", "after a restart"} {
				c := f.start()
				time.Sleep(2 * time.Minute) // past retention, and the delayed deletion of files
				f.wantFacts(when, c.Observe(), f.served)
				if f.read(f.Node(1).Disk, segment) != f.read(f.files, segment) {
					f.Errorf("%s, %s has changed", when, segment)
				}
				dirs, err := c.operator().ListSetAside(f.Context())
				if err != nil || len(dirs) != 1 || dirs[0].Topic != ForgottenTopic {
					f.Errorf("%s, got %+v and %v, want one directory that is set aside", when, dirs, err)
				}
				if set.Format >= 4 {
					f.wantHolds(c, "metadata-went-back", "records-set-aside "+ForgottenTopic, "retention-went-back "+extendedTopic, "schemas-lost", "tier-frozen")
				}
				f.stop(c)
			}
		})
	}
}

func (f *fixture) forgottenSegment() string {
	for _, dir := range []string{"/node1/a/", "/node1/b/"} {
		entries, err := f.files.ReadDir(dir)
		f.Must(err)
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), ForgottenTopic) {
				return dir + e.Name() + "/00000000000000000000.log"
			}
		}
	}
	f.Fatalf("the set has no directory of %s", ForgottenTopic)
	return ""
}

func (f *fixture) wantHolds(c *Client, want ...string) {
	f.Helper()
	holds, err := c.operator().ListHolds(f.Context())
	f.Must(err)
	var got []string
	for _, h := range holds {
		got = append(got, strings.TrimSpace(string(h.Code)+" "+h.Topic))
	}
	slices.Sort(got)
	f.wantFacts("in the holds", slices.Compact(got), want)
}
