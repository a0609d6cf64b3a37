package admin

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestPollOutlastsAFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// The moves take an hour. Queries fail from the tenth minute on, for the time of the outage.
		f := func(failure error, outage time.Duration, want error) {
			t.Helper()
			began := time.Now()
			err := poll(t.Context(), ReassignOptions{}, func(bool) (ReassignProgress, error) {
				elapsed := time.Since(began)
				if elapsed >= 10*time.Minute && elapsed < 10*time.Minute+outage {
					return ReassignProgress{}, failure
				}
				return ReassignProgress{Remaining: int(max(time.Hour-elapsed, 0) / time.Second)}, nil
			})
			if !errors.Is(err, want) || want == nil && time.Since(began) < 59*time.Minute {
				t.Errorf("%v for %v: got %v after %v, want %v", failure, outage, err, time.Since(began), want)
			}
		}
		reset := &net.OpError{Op: "read", Err: syscall.ECONNRESET}
		f(reset, 30*time.Second, nil)
		f(kerr.NotController, 30*time.Second, nil)
		f(reset, 5*time.Minute, reset)
		f(kerr.ClusterAuthorizationFailed, 5*time.Second, kerr.ClusterAuthorizationFailed)
	})
}
