package restore

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

func TestListedObjectThatIsMissingDropsNothing(t *testing.T) {
	for _, suffix := range []string{".rsm-manifest", ".indexes", ".log"} {
		store, o := fixture(t)
		keys := slices.DeleteFunc(store.Keys("old/"), func(key string) bool { return !strings.HasSuffix(key, suffix) })
		var failures atomic.Int64
		store.SetHook(func(r storetest.Request) (f storetest.Fault) {
			if r.Op == storetest.Get && r.Key == keys[len(keys)-1] && failures.Add(-1) >= 0 {
				f.Err = objectstore.ErrNotFound
			}
			return f
		})
		failures.Store(1000)
		_, err := Run(t.Context(), o)
		wantError(t, err, "repeat the restore")

		failures.Store(1)
		o.Source = *bucket(t, "s3://logs/old", store)
		report, err := Run(t.Context(), o)
		must(t, err)
		if copied, all := len(store.Keys("new/plain-")), len(store.Keys("old/")); copied != all || len(report.Missing) > 0 {
			t.Errorf("%s: copied %d of %d objects; missing: %v", suffix, copied, all, report.Missing)
		}
	}
}
