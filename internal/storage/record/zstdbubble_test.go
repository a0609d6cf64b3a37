package record

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The cached encoders and decoders can move between synctest bubbles, at all levels and also for streams.
func TestZstdAcrossBubbles(t *testing.T) {
	small, large := plain(BuilderOptions{}, 8, 1000), plain(BuilderOptions{}, 1, 2*wholeBlockMax)
	roundTrip := func(t *testing.T, b Batch, level int) {
		v, err := Validate(bytes.Clone(b), options(to(Zstd), unlimited, func(o *ValidateOptions) { o.Level = level }))
		if err != nil {
			t.Fatalf("level %d: %v", level, err)
		}
		sameRecords(t, fmt.Sprint("level ", level), recordsOfSet(t, v.Set), recordsOfSet(t, b))
	}
	all := func(t *testing.T) {
		for level := range 23 {
			roundTrip(t, small, level)
		}
		roundTrip(t, large, 0)
	}
	bubble.Test(t, all)
	all(t)
	bubble.Test(t, all)
}
