package periodic

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestDelay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := func(interval, want time.Duration) {
			t.Helper()
			if got := Delay(interval * time.Millisecond); got != want*time.Millisecond {
				t.Errorf("interval of %d ms: got %v, want %d ms", interval, got, want)
			}
		}
		f(250, 250)
		f(5000, 5000)
		time.Sleep(1300 * time.Millisecond)
		f(250, 200)
		f(1000, 700)
		f(5000, 4700)
		f(1125, 1125)
		f(700, 700)
		f(0, 0)
	})
}
