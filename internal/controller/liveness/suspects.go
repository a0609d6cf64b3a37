package liveness

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// The broker on the controller's node shares the controller's network, so it is no second view. If it is the only peer
// that reports on a broker which seems to have failed, that broker is a suspect, and the other brokers check it.

// checkLead is how long before the verdict Silent is due the checks begin. The other brokers learn of a suspect only
// with their next heartbeat.
const checkLead = HeartbeatInterval + checkTimeout

// suspects returns the brokers that the sender of a heartbeat should check, each with the age of its last sign of life.
func (d *detector) suspects(img *metadata.Image, sender int32, now time.Time) (list []Contact) {
	// The local broker is no second view. On a dedicated controller, every peer already is one.
	if sender == d.local || img.Broker(d.local) == nil {
		return nil
	}
	for _, b := range img.Brokers() {
		// The sender cannot check itself, and the local broker is left to its session.
		exempt := b.ID == sender || b.ID == d.local
		if b.Fenced || exempt || !d.knows(b) {
			continue
		}
		e := d.of(b)
		due, mayBeSilent := d.due(b, now)
		soonSilent := mayBeSilent && due.Sub(now) <= checkLead
		seemsFailed := !e.stopped.IsZero() || soonSilent
		if seemsFailed && d.onlyLocalPeerReports(img, b, now) {
			list = append(list, Contact{b.ID, now.Sub(e.alive)})
		}
	}
	return list
}

func (d *detector) onlyLocalPeerReports(img *metadata.Image, b *metadata.Broker, now time.Time) (local bool) {
	for id := range findPeers(img, b.ID) {
		_, reports := d.reportOf(img.Broker(id), now)
		if reports && id != d.local {
			return false
		}
		local = local || reports
	}
	return local
}

// checksFailed records the failed checks in a heartbeat.
func (d *detector) checksFailed(img *metadata.Image, sender int32, unreached []Contact, now time.Time) {
	if sender == d.local {
		return // it shares the controller's network, so its checks confirm nothing
	}
	for _, c := range unreached {
		b := img.Broker(c.Broker)
		began := now.Add(-c.Age)
		if b != nil && d.knows(b) && began.After(d.of(b).unreached) {
			d.of(b).unreached = began
		}
	}
}

// failedCheck reports whether another node has tried in vain to reach the broker since its last sign of life.
func (e *evidence) failedCheck() bool { return e.unreached.After(e.alive) }
