package liveness

import (
	"slices"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestRepeatedContactTakesNoLock(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c Contacts
		c.HeardOn(t.Context(), 1000)
		c.mu.Lock() // a call that takes it never returns
		allocations := testing.AllocsPerRun(10, func() {
			c.HeardOn(t.Context(), 1000)
			time.Sleep(SilenceLimit / 4)
		})
		c.mu.Unlock()
		if got, want := c.Recent(), []Contact{{1000, SilenceLimit / 4}}; !slices.Equal(got, want) || allocations > 0 {
			t.Errorf("got %v with %v allocations, want %v with none", got, allocations, want)
		}
	})
}
