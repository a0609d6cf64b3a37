package divergence

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
)

func TestTierAgreesOnHistories(t *testing.T) {
	for _, h := range logtest.Histories() {
		if got := Differ(logmatch.Header(h.Earlier), logmatch.Header(h.Later)); h.Compacted && got != (h.Want == logmatch.Different) {
			t.Errorf("%s: differ: %t", h.Name, got)
		}
	}
}
