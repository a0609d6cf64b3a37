package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A leaseTest runs a Manager with the default timings. Its switches say what is wrong with the cluster.
type leaseTest struct {
	*testing.T
	m *Manager

	noController, noFollowers, noMetadata, paused atomic.Bool
	deposed                                       atomic.Pointer[time.Time] // when the local controller last had a majority
	responseDelay                                 atomic.Int64              // of the next heartbeat
}

func runLeaseTest(t *testing.T, test func(*leaseTest)) {
	bubble.Test(t, func(t *testing.T) {
		l := &leaseTest{T: t}
		fetched := time.Now()
		l.m = Start(Options{
			Timings:  Timings{Session: 9 * time.Second, Lease: 2500 * time.Millisecond, HeartbeatInterval: 500 * time.Millisecond, HeartbeatTimeout: time.Minute},
			Unfenced: true, Logger: slog.New(slog.DiscardHandler), Contacts: new(liveness.Contacts), Heartbeat: l.heartbeat,
			Image: func() *metadata.Image { return metadata.NewImage("") }, LeaderChanged: func() <-chan struct{} { return nil },
			Disks: func() Disks { return Disks{} }, Rollback: func() *suspension.Report { return nil },
			CatchUp: func(context.Context) bool { return !l.noMetadata.Load() }, LeaseExtended: func() {}, Paused: l.paused.Load,
			QuorumHeard: func() time.Time {
				if at := l.deposed.Load(); at != nil {
					return *at
				}
				return time.Now()
			},
			FollowerSilence: func() time.Duration {
				if !l.noFollowers.Load() {
					fetched = time.Now()
				}
				return time.Since(fetched)
			},
		})
		defer l.m.Close(t.Context())
		l.want(true, 3*time.Second+time.Millisecond, "in a healthy cluster")
		test(l)
	})
}

func (l *leaseTest) heartbeat(context.Context, controller.Heartbeat) (controller.HeartbeatResponse, error) {
	if l.noController.Load() || l.paused.Load() {
		return controller.HeartbeatResponse{}, errors.New("no response")
	}
	time.Sleep(time.Duration(l.responseDelay.Swap(0)))
	return controller.HeartbeatResponse{CaughtUp: true}, nil
}

// want checks the state of the lease throughout the next period.
func (l *leaseTest) want(held bool, period time.Duration, when string) {
	l.Helper()
	for began := time.Now(); time.Since(began) < period; time.Sleep(min(50*time.Millisecond, period-time.Since(began))) {
		synctest.Wait()
		if l.m.Leased() != held {
			l.Fatalf("%s, after %v: held is %t, want %t", when, time.Since(began), !held, held)
		}
	}
}

func (l *leaseTest) pause(d time.Duration) {
	l.paused.Store(true)
	time.Sleep(d)
	l.paused.Store(false)
}

func TestLeaseSurvivesShortPause(t *testing.T) {
	runLeaseTest(t, func(l *leaseTest) {
		l.noMetadata.Store(true)
		l.pause(1500 * time.Millisecond)
		l.want(true, 5*time.Second, "after the pause")
	})
}

// Neither a heartbeat nor a follower's fetch shows that the broker was not replaced during the pause.
func TestLeaseAfterPauseNeedsMetadata(t *testing.T) {
	for _, pause := range []time.Duration{2500 * time.Millisecond, 8 * time.Second, time.Hour} {
		runLeaseTest(t, func(l *leaseTest) {
			l.noMetadata.Store(true)
			l.pause(pause)
			l.want(false, 5*time.Second, "with old metadata")
			l.noMetadata.Store(false)
			time.Sleep(500 * time.Millisecond)
			l.want(true, 5*time.Second, "with current metadata")
		})
	}
}

func TestLeaseIgnoresResponseFromBeforePause(t *testing.T) {
	runLeaseTest(t, func(l *leaseTest) {
		l.responseDelay.Store(int64(4 * time.Second))
		time.Sleep(500 * time.Millisecond)
		l.noController.Store(true)
		l.pause(3500 * time.Millisecond)
		l.want(false, 5*time.Second, "after the late response")
	})
}

func TestLeaseIgnoresDeposedLocalController(t *testing.T) {
	runLeaseTest(t, func(l *leaseTest) {
		l.deposed.Store(new(time.Now()))
		l.pause(4 * time.Second)
		l.want(false, 5*time.Second, "while the deposed controller responds")
	})
}

func TestLeaseWithoutControllers(t *testing.T) {
	runLeaseTest(t, func(l *leaseTest) {
		l.noController.Store(true)
		l.want(true, time.Minute, "while followers fetch")
		l.pause(3 * time.Second) // the controllers may have returned meanwhile
		l.want(false, 9*time.Second, "after a pause")
		time.Sleep(time.Second)
		l.want(true, time.Minute, "a session after the pause")
	})
}

func TestLeaseWhenCutOff(t *testing.T) {
	runLeaseTest(t, func(l *leaseTest) {
		l.noController.Store(true)
		l.noFollowers.Store(true)
		l.want(true, 2400*time.Millisecond, "before the broker can be fenced")
		time.Sleep(100 * time.Millisecond)
		l.want(false, 5900*time.Millisecond, "while only Kafka would keep the leader")
		time.Sleep(600 * time.Millisecond)
		l.want(true, time.Minute, "as the last node")
	})
}

// Without early fencing, a follower's fetch before the pause could extend the lease beyond the session.
func TestLeaseOfPausedBrokerEndsWithItsSession(t *testing.T) {
	const session = 9 * time.Second
	for pausedAfter := time.Duration(0); pausedAfter < 8*time.Second; pausedAfter += time.Second {
		renewed := time.Unix(1, 0)
		l := newLease(Timings{Session: session, Lease: session}, renewed)
		for d := l.interval(); d <= pausedAfter; d += l.interval() {
			l.tick(renewed.Add(d), renewed.Add(d))
		}
		if l.heldAt(renewed.Add(session)) {
			t.Errorf("paused %v after the last heartbeat: the lease outlasts the session", pausedAfter)
		}
	}
}
