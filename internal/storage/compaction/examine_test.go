package compaction

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

func TestExamineGivesUp(t *testing.T) {
	g := newTestLog(t, func(c *commitlog.Config) { c.Compact = true })
	g.put(kind{}, "a=1")
	for i := range 200 {
		g.put(kind{}, fmt.Sprintf("key-%d=1", i))
	}
	g.put(kind{}, "a=2")
	examine := func(offset, bytes int64) Finding {
		found, err := New(Options{}).Examine(t.Context(), g.log, offset, Budget{Bytes: bytes, Time: time.Hour})
		must(t, err)
		return found
	}
	if found := examine(0, 2000); !found.Searched || found.SupersededBy != -1 || found.GaveUpAt < 2 || found.GaveUpAt > 100 {
		t.Errorf("with a small budget: got %+v", found)
	}
	if found := examine(0, 1<<20); found.SupersededBy != 201 || found.GaveUpAt != -1 {
		t.Errorf("with a large budget: got %+v", found)
	}
	for _, offset := range []int64{1, 201} {
		if found := examine(offset, 1<<20); !found.Exists || found.SupersededBy != -1 || found.GaveUpAt != -1 {
			t.Errorf("the latest value at %d: got %+v", offset, found)
		}
	}
}
