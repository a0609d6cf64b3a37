package commitlog

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The roll jitter differs by partition, segment and seed, stays below its limit, and is reproducible.
func TestRollJitter(t *testing.T) {
	a, b := topic.Partition{Topic: "t"}, topic.Partition{Topic: "t", Partition: 1}
	const limit = 1 << 40
	first := rollJitter(1, a, 0, limit)
	if again := rollJitter(1, a, 0, limit); again != first {
		t.Errorf("got %d and %d", first, again)
	}
	seen := map[int64]bool{first: true}
	for _, other := range []int64{rollJitter(2, a, 0, limit), rollJitter(1, b, 0, limit), rollJitter(1, a, 1, limit)} {
		if seen[other] {
			t.Errorf("%d is there twice", other)
		}
		seen[other] = true
	}
	for base := range int64(1000) {
		if got := rollJitter(1, a, base, 7); got < 0 || got >= 7 {
			t.Fatalf("got %d of 7", got)
		}
	}
}
