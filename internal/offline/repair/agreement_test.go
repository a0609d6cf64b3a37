package repair

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

func TestRepairAgreesOnHistories(t *testing.T) {
	for _, h := range logtest.Histories() {
		j := job{partition: new(partition)}
		j.config.Compact = h.Compacted
		got, err := j.compare(h.Earlier, &Copy{End: 2, Read: func(int64) ([]byte, error) { return h.Later, nil }})
		if got != h.Want || err != nil {
			t.Errorf("%s: got %d and %v, want %d", h.Name, got, err, h.Want)
		}
	}
}
