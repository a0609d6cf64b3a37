package source

import (
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestLateResponseDoesNotRenewPreference(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m := newMockSource(t, 2)
		c := m.connect(m.options(nil))
		wantResponder := func(want string) {
			if _, got, err := c.discover(t.Context(), nil); got != want {
				t.Errorf("got a response from %q (%v), want one from %s", got, err, want)
			}
		}
		wantResponder("b1:9092")
		m.network.Link("b1", "mirror").SetDelay(func() time.Duration { return 500 * time.Millisecond })
		time.Sleep(PreferenceMax)
		var late sync.WaitGroup
		late.Go(func() { wantResponder("b1:9092") })
		time.Sleep(time.Millisecond)
		wantResponder("b2:9092")
		late.Wait()
		wantResponder("b2:9092")
	})
}
