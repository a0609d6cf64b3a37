package coordinators

import (
	"math"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

func TestFailoverShare(t *testing.T) {
	heaps := map[int32]int64{0: 10, 1: 300, 2: 200, 5: 100}
	// f places 48 partitions on consecutive brokers, and asks for the share of broker 0.
	f := func(brokers, copies int32, leader func(p int32) int32, wantPart float64, wantHeap int64) {
		t.Helper()
		offsets := &metadata.Topic{}
		for i := range int32(48) {
			p := &metadata.Partition{Leader: leader(i)}
			for c := range copies {
				p.Replicas = append(p.Replicas, (i+c)%brokers)
			}
			offsets.Partitions = append(offsets.Partitions, p)
		}
		part, heap := failoverShare(offsets, 0, func(broker int32) int64 { return heaps[broker] })
		if math.Abs(part-wantPart) > 1e-9 || heap != wantHeap {
			t.Errorf("got %v and %d, want %v and %d", part, heap, wantPart, wantHeap)
		}
	}
	f(1, 1, func(int32) int32 { return 0 }, 1, 0)
	f(3, 1, func(p int32) int32 { return p % 3 }, 1, 0)
	f(3, 3, func(p int32) int32 { return p % 3 }, 1.0/3, 200)
	f(6, 3, func(p int32) int32 { return p % 6 }, 1.0/3, 200)
	f(3, 3, func(int32) int32 { return 0 }, 1, 200)
	f(3, 3, func(p int32) int32 { return min(p, 1) }, partMin, 200)
	f(3, 3, func(int32) int32 { return 1 }, 1, 0)
}
