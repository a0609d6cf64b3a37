package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/neterr"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// FastFailover configures the early replacement of a failed leader (gregor.fast.failover.enable). It changes only when
// elections start, and raft decides them, so a wrong detection costs an election at most.
type FastFailover struct {
	// Silence is how long a follower waits for a leader whose process is not known to have ended. Zero means
	// Tuning.FetchTimeout.
	Silence time.Duration

	// FalseAlarm makes a follower act as if its leader's process had ended whenever it returns true. It may be nil.
	FalseAlarm func(leader int32) bool

	// Connect returns a Source with a connection of its own, and a function that closes it. An observer uses these to
	// request the leader from all controllers concurrently. It is needed only on an observer.
	Connect func() (Source, func())
}

// DefaultSilence is FastFailover.Silence unless the operator has set the fetch timeout. An idle leader sends a
// heartbeat at least every 400 ms, so this tolerates a pause of 1.35 s.
const DefaultSilence = 1750 * time.Millisecond

// Elections flap when flapsTolerated leaders have been lost within flapWindow. A follower then waits for the whole
// fetch timeout. It also gives a leader that seems dead time to send another heartbeat, which doubles with each further
// loss.
const (
	flapWindow     = 15 * time.Second
	flapsTolerated = 3
	flapDelayMin   = 50 * time.Millisecond
	flapDelayMax   = 400 * time.Millisecond
)

// probeInterval is the shortest time between two probes of the leader.
const probeInterval = 5 * time.Millisecond

// A leaderWatch is a follower's failure detector for its leader. The leader is lost when its process has ended or it
// has been silent for too long, and the follower then runs a campaign. Any later request from the leader revokes that.
type leaderWatch struct {
	t *networkTransport
	FastFailover

	doubts chan struct{} // a connection has closed, or another voter has lost the leader
	deaths chan loss     // results of probes

	lost      atomic.Pointer[announcement] // the leader's last request before it was lost
	campaign  atomic.Pointer[campaign]     // the newest one
	busy      atomic.Bool                  // a request from the leader is waiting for raft
	busyUntil atomic.Pointer[time.Time]    // when that last ended

	losses []time.Time // when recent leaders were replaced; belongs to run
}

// A loss is the finding that the leader has failed since one of its requests.
type loss struct {
	last  *announcement
	cause string
}

// newLeaderWatch returns nil if fast failover is disabled.
func newLeaderWatch(t *networkTransport) *leaderWatch {
	p := t.q.opts.peers
	if p.FastFailover == nil {
		return nil
	}
	w := &leaderWatch{t: t, FastFailover: *p.FastFailover, doubts: make(chan struct{}, 1), deaths: make(chan loss, 1)}
	w.Silence = cmp.Or(w.Silence, p.FetchTimeout)
	w.busyUntil.Store(new(time.Time))
	return w
}

// trusted returns the last request from the leader of raft's term. It returns nil if there is no such leader, if it is
// lost, or if w is nil.
func (w *leaderWatch) trusted() *announcement {
	if w == nil {
		return nil
	}
	q := w.t.q
	a := q.announced.Load()
	if a == nil || a == w.lost.Load() { // each request has a new pointer, so a later one revokes the loss
		return nil
	}
	if q.raft.CurrentTerm() == uint64(a.Epoch) {
		return a
	}
	return nil
}

// doubt has the leader probed. w may be nil.
func (w *leaderWatch) doubt() {
	if w == nil {
		return
	}
	select {
	case w.doubts <- struct{}{}:
	default:
	}
}

// receiving stops the clock while a request from the leader waits for this node's disk, because further requests are
// not read meanwhile. The caller calls the result when raft has accepted the request.
func (w *leaderWatch) receiving() (done func()) {
	w.busy.Store(true)
	return func() {
		w.busyUntil.Store(new(time.Now()))
		w.busy.Store(false)
	}
}

// run watches the leader until the connections are closed. Time by which its own timer is late does not count as
// silence, because this process was paused or had no CPU.
func (w *leaderWatch) run() {
	q := w.t.q
	pace := q.opts.peers.pace()
	var clock silenceClock
	timer := time.NewTimer(pace)
	defer timer.Stop()
	for due := time.Now().Add(pace); ; timer.Reset(time.Until(due)) {
		select {
		case <-q.link.life.Done():
			return
		case death := <-w.deaths:
			w.confirm(death)
			continue
		case <-timer.C:
		}
		wait := periodic.Delay(pace)
		// While a request waits for this node's disk, no further one is read, so that time is not the leader's silence.
		if last := w.trusted(); last != nil && !w.busy.Load() {
			heard := slices.MaxFunc([]time.Time{last.at, *w.busyUntil.Load()}, time.Time.Compare)
			switch left := w.silenceMax() - clock.read(heard, due, time.Now()); {
			case left <= 0:
				silence := time.Since(heard).Round(10 * time.Millisecond)
				w.replace(loss{last, fmt.Sprintf("the leader has been silent for %v", silence)})
			case w.falseAlarm(last.ID):
				w.confirm(loss{last, causeFalseAlarm})
			default:
				wait = min(wait, left)
			}
		}
		due = time.Now().Add(wait)
	}
}

// A silenceClock measures for how long this process has been running without hearing from the leader.
type silenceClock struct {
	heard   time.Time
	excused time.Duration // the time since heard by which readings were late
}

// read returns the silence since heard. due is when the caller meant to read the clock.
func (c *silenceClock) read(heard, due, now time.Time) time.Duration {
	if !heard.Equal(c.heard) {
		*c = silenceClock{heard: heard}
	}
	// A delay counts only from heard on, because the time before it is not part of this silence.
	c.excused += max(0, min(now.Sub(due), now.Sub(heard)))
	return now.Sub(heard) - c.excused
}

const causeFalseAlarm = "a test has raised a false alarm"

func (w *leaderWatch) falseAlarm(leader int32) bool {
	return w.FalseAlarm != nil && w.FalseAlarm(leader)
}

// flaps returns by how many the recent losses exceed the tolerated number, counting the next one.
func (w *leaderWatch) flaps() int {
	w.losses = slices.DeleteFunc(w.losses, func(at time.Time) bool { return time.Since(at) > flapWindow })
	return max(0, len(w.losses)+1-flapsTolerated)
}

func (w *leaderWatch) silenceMax() time.Duration {
	if w.flaps() > 0 {
		return max(w.Silence, w.t.q.opts.peers.FetchTimeout)
	}
	return w.Silence
}

// confirm replaces a leader that seems dead, after a delay if elections flap.
func (w *leaderWatch) confirm(death loss) {
	if w.trusted() != death.last {
		return // the leader has sent a request since the probe, or has been replaced
	}
	if n := w.flaps(); n == 0 || w.t.q.sleep(min(flapDelayMin<<min(n-1, 8), flapDelayMax, w.Silence)) {
		w.replace(death)
	}
}

// replace runs a campaign, unless the leader has sent another request. It returns when the campaign has ended.
func (w *leaderWatch) replace(l loss) {
	c := &campaign{w: w, loss: l}
	c.run()
	// Only a loss that has led to an election counts as flapping.
	if c.stood.Load() != nil || w.t.q.raft.CurrentTerm() > uint64(l.last.Epoch) {
		w.losses = append(w.losses, time.Now())
	}
}

// probeOnDoubt probes the leader after each doubt, until the connections are closed. It has its own goroutine, because
// a probe of a frozen leader takes the whole request timeout.
func (w *leaderWatch) probeOnDoubt() {
	for q := w.t.q; q.sleep(probeInterval); {
		select {
		case <-w.doubts:
		case <-q.link.life.Done():
			return
		}
		last := w.trusted()
		if last == nil {
			continue
		}
		if cause := w.probe(last); cause != "" {
			select {
			case w.deaths <- loss{last, cause}:
			case <-q.link.life.Done():
			}
		}
	}
}

// probe returns the evidence that the leader's process has ended, or "". It requests a pre-vote, which changes nothing
// and which the node grants only if it no longer leads. A proxy accepts and closes the connections for a dead process.
// A live one may close a single connection too, so only a refusal counts at the first attempt.
func (w *leaderWatch) probe(leader *announcement) (cause string) {
	if w.falseAlarm(leader.ID) {
		return causeFalseAlarm
	}
	req, err := w.t.q.preVoteAfter(leader.Epoch)
	if err != nil {
		return ""
	}
	for attempt := 0; attempt < 2 && !neterr.Refused(err); attempt++ {
		var resp raft.RequestPreVoteResponse
		err = w.t.sendPreVote(metalog.AddressOf(leader.ID), req, &resp)
		if err == nil && resp.Granted {
			return "the leader has restarted or resigned"
		}
		// A rejection shows a live leader. A timeout shows nothing, and is left to the check for silence.
		if _, dialed := errors.AsType[dialError](err); !dialed || !isClosedPort(err) {
			return ""
		}
	}
	return fmt.Sprintf("the leader's process has ended (%v)", err)
}

// isClosedPort reports whether a new connection was refused, or was closed before its handshakes had finished.
func isClosedPort(err error) bool {
	return MayBeStarting(err) || neterr.Broken(err) || errors.Is(err, io.ErrUnexpectedEOF)
}
