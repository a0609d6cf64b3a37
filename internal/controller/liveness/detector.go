package liveness

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A Reason says why a broker is considered to have failed. It is also the value of a metric's label.
type Reason string

const (
	Stopped Reason = "stopped" // its process has ended
	Silent  Reason = "silent"  // no node has heard from it
	Expired Reason = "expired" // its session has expired; the controller finds that out itself
)

// A Verdict says that a broker has failed.
type Verdict struct {
	Reason Reason
	Age    time.Duration // since the first evidence: the closed connection, or the last sign of life
}

const (
	// tick is the longest time between two checks of the active controller.
	tick = 250 * time.Millisecond

	// stallMin is the time between two checks that shows that the controller itself was not running.
	stallMin = 2 * tick

	// grace is how long a controller listens before it calls a broker silent, after it has become active or was
	// stalled.
	grace = 400 * time.Millisecond

	// outlast is how long after a broker's last sign of life the other brokers must still have been heard.
	outlast = time.Second
)

// A detector decides which brokers have failed. It exists while its controller is active in one epoch of the quorum.
type detector struct {
	local   int32 // this node
	silence bool  // whether the verdict Silent is allowed
	began   time.Time
	checked time.Time // the last call of attend
	resumed time.Time // when the detector began, or when the last stall ended
	brokers map[int32]*evidence

	// The previous active controller was not heard by this node after deposed.
	predecessor int32
	deposed     time.Time
}

// evidence is what is known about one registration of a broker.
type evidence struct {
	// Invariant: heartbeat is not after alive, and neither goes back. epoch is constant: a later registration gets new
	// evidence.
	epoch     int64
	heartbeat time.Time // the last direct contact; zero before the first one
	alive     time.Time // the last sign of life, direct or not
	waiting   int       // heartbeats that wait for this controller's response
	stopped   time.Time // the first evidence that the process has ended, or zero
	unreached time.Time // when the latest check began that has failed on another node, or zero
	fenced    bool      // the broker was fenced as failed, and has not been heard since
	report    report
	silences
}

func newDetector(local int32, silence bool, now time.Time) *detector {
	return &detector{
		local:       local,
		silence:     silence,
		began:       now,
		checked:     now,
		resumed:     now,
		brokers:     map[int32]*evidence{},
		predecessor: -1,
	}
}

// knows reports whether a registration is current. The callers' images may differ in age, and only a current
// registration may be passed to the other methods.
func (d *detector) knows(b *metadata.Broker) bool {
	e := d.brokers[b.ID]
	return e == nil || e.epoch <= b.Epoch
}

// of returns the evidence about a broker's current registration. The silence of a broker that has not been heard yet
// begins with the detector, except that of the previous active controller, which this node has been listening to.
func (d *detector) of(b *metadata.Broker) *evidence {
	e := d.brokers[b.ID]
	if e == nil || e.epoch != b.Epoch {
		began := d.began
		if b.ID == d.predecessor && d.deposed.Before(began) {
			began = d.deposed
		}
		e = &evidence{epoch: b.Epoch, alive: began}
		d.brokers[b.ID] = e
	}
	return e
}

// attend notices that this controller was stalled. What it has not heard in that time says nothing about the brokers.
func (d *detector) attend(now time.Time) {
	if now.Sub(d.checked) > stallMin {
		d.resumed = now
	}
	d.checked = now
}

// arrived records a heartbeat. answered must follow.
func (d *detector) arrived(img *metadata.Image, b *metadata.Broker, contacts []Contact, now time.Time) {
	d.attend(now)
	e := d.of(b)
	if e.fenced {
		e.returned(now.Sub(e.alive), SilenceLimitOf(b), now)
		e.alive = now
	}
	d.sign(b, now, now)
	e.heartbeat = now
	e.stopped = time.Time{}
	e.fenced = false
	e.waiting++
	// Kafka's brokers report no contacts, so their empty list must not count as having lost all of them.
	reportsContacts := len(contacts) > 0 || SilenceLimitOf(b) > 0 || !e.report.arrived.IsZero()
	if reportsContacts {
		e.report = report{now, contacts}
	}
	for _, c := range contacts {
		// A broker that was fenced as failed returns only with its own heartbeat, which measures its whole silence.
		if other := img.Broker(c.Broker); other != nil && d.knows(other) && !d.of(other).fenced {
			d.sign(other, now.Add(-c.Age), now)
		}
	}
}

// answered records the response to a heartbeat. A broker sends its next heartbeat only afterwards, so the time that the
// controller has taken does not count as silence.
func (d *detector) answered(id int32, epoch int64, now time.Time) {
	if e := d.brokers[id]; e != nil && e.epoch == epoch {
		e.heartbeat = now
		e.alive = now
		e.waiting--
	}
}

// sign records that a broker was alive at a time.
func (d *detector) sign(b *metadata.Broker, at, now time.Time) {
	e := d.of(b)
	if !at.After(e.alive) {
		return
	}
	// The gap says something about the broker only if this controller has neither delayed its heartbeat nor been
	// stalled.
	ownSilence := e.waiting == 0 && e.alive.After(d.resumed)
	if !b.Fenced && ownSilence {
		e.silenceEnded(at.Sub(e.alive), SilenceLimitOf(b), now)
	}
	e.alive = at
}

// refused records that a broker's listener refuses connections. since is when its last connection closed.
func (d *detector) refused(b *metadata.Broker, since time.Time) {
	d.of(b).stopped = since
}

// judge returns the verdict on an unfenced broker, if it has failed.
func (d *detector) judge(img *metadata.Image, b *metadata.Broker, now time.Time) (v Verdict, failed bool) {
	d.attend(now)
	e := d.of(b)
	if !e.stopped.IsZero() && d.peersConfirmStop(img, b, now) {
		// The probe of the previous active controller began only after the election, so its loss is the first evidence.
		if b.ID == d.predecessor && e.heartbeat.IsZero() && d.deposed.Before(e.stopped) {
			return Verdict{Stopped, now.Sub(d.deposed)}, true
		}
		return Verdict{Stopped, now.Sub(e.stopped)}, true
	}
	due, ok := d.due(b, now)
	overdue := ok && !now.Before(due)
	// This controller may be the one that is cut off, so other brokers must confirm the silence.
	if overdue && d.othersOutlast(img, b) && d.peersConfirmSilence(img, b, now) {
		if invariant.Enabled() {
			invariant.Assert(e.checkSilence(b, now))
		}
		return Verdict{Silent, now.Sub(e.alive)}, true
	}
	return Verdict{}, false
}

// checkSilence returns an error unless a broker that is called silent has sent no heartbeat for its announced limit.
// Its lease for writes with acks=1 relies on not being fenced sooner.
func (e *evidence) checkSilence(b *metadata.Broker, now time.Time) error {
	limit := SilenceLimitOf(b)
	if limit == 0 || now.Sub(e.heartbeat) < limit {
		return fmt.Errorf("broker %d is called silent %v after a heartbeat, but its limit is %v",
			b.ID, now.Sub(e.heartbeat), limit)
	}
	return nil
}

// due returns when a broker will have been silent for too long. ok is false if it cannot be called silent.
func (d *detector) due(b *metadata.Broker, now time.Time) (due time.Time, ok bool) {
	e := d.of(b)
	base := SilenceLimitOf(b)
	// base is 0 for a broker that has not promised frequent heartbeats. A broker that waits for a response sends none.
	if !d.silence || base == 0 || e.waiting > 0 {
		return due, false
	}
	due = e.alive.Add(e.limit(base, now))
	// After an election or a stall, the heartbeats of running brokers need time to arrive.
	if attentive := d.resumed.Add(grace); due.Before(attentive) {
		return attentive, true
	}
	return due, true
}

// othersOutlast reports whether at least half of the other unfenced brokers have sent heartbeats well after a broker's
// last sign of life. If not, it is more likely that this controller is cut off, and too few have had the chance to
// report a contact with the broker. The broker on this node says nothing about the network, so it counts only if it is
// the only other one. A broker without others is never silent, because no broker could replace it.
func (d *detector) othersOutlast(img *metadata.Image, b *metadata.Broker) bool {
	after := d.of(b).alive.Add(outlast)
	remote := 0
	heard := 0
	heardLocal := false
	for _, other := range img.Brokers() {
		if other.ID == b.ID || other.Fenced {
			continue
		}
		outlasts := d.knows(other) && d.of(other).heartbeat.After(after)
		if other.ID == d.local {
			heardLocal = outlasts
			continue
		}
		remote++
		if outlasts {
			heard++
		}
	}
	if remote == 0 {
		return heardLocal
	}
	return 2*heard >= remote
}
