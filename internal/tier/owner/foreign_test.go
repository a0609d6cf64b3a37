package owner

import (
	"maps"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier/discarded"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

func TestClassifyUploads(t *testing.T) {
	now := time.Unix(1e9, 0)
	recorded := []remote.Segment{{ID: uuid.UUID{1}, Start: 10, End: 19}, {ID: uuid.UUID{2}, Start: 30, End: 39}}
	f := func(s scan, id byte, start int64, want discarded.Change) {
		t.Helper()
		got := discarded.Change{}
		s.classify([]remote.Listed{{Segment: remote.Segment{ID: uuid.UUID{id}, Start: start}, Modified: now}}, recorded, 5, got)
		if !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(scan{}, 1, 10, discarded.Change{{1}: false})
	f(scan{}, 9, 4, discarded.Change{{9}: true})
	f(scan{}, 9, 5, nil)
	f(scan{}, 9, 19, discarded.Change{{9}: true})
	f(scan{}, 9, 20, nil)
	f(scan{}, 9, 40, discarded.Change{{9}: true})
	f(scan{around: now.Add(time.Minute)}, 9, 40, discarded.Change{{9}: true})
	f(scan{around: now.Add(time.Hour)}, 9, 40, nil)
}
