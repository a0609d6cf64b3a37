package metrics

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestWindow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var w Window
		f := func(wait time.Duration, want string) {
			t.Helper()
			time.Sleep(wait)
			if got := fmt.Sprint(w.Summary()); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		f(0, "{0 NaN NaN}")
		w.Observe(90)
		w.Observe(30)
		f(10*time.Second, "{3 60 90}")
		f(30*time.Second, "{3 60 90}")
		w.Observe(15)
		f(20*time.Second, "{0.5 15 15}")
		f(30*time.Second, "{0 NaN NaN}")
	})
}
