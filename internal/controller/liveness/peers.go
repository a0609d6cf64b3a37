package liveness

import (
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// The controller's own view does not show that a broker has failed, because a proxy or a firewall may affect only the
// controller's connections. A broker's peers have a second view: they are its in-sync followers, and the leaders that
// it follows in sync. Fencing a broker without peers gives no partition another leader, so it needs no confirmation.

// transit is how much later than a broker's last request a peer's report may seem to have heard it.
const transit = 100 * time.Millisecond

// peers maps the ID of each peer of a broker to whether it follows that broker.
type peers map[int32]bool

// findPeers returns the unfenced peers of a broker.
func findPeers(img *metadata.Image, id int32) peers {
	found := peers{}
	for _, b := range img.Brokers() {
		follows := img.Follows(b.ID, id)
		if !b.Fenced && (follows || img.Follows(id, b.ID)) {
			found[b.ID] = follows
		}
	}
	return found
}

// A report holds the contacts in a broker's last heartbeat.
type report struct {
	arrived  time.Time // zero for a broker that is not known to report contacts, such as Kafka's
	contacts []Contact
}

// reportOf returns a broker's report, unless that is stale or the broker seems to have stopped too.
func (d *detector) reportOf(b *metadata.Broker, now time.Time) (r report, ok bool) {
	if !d.knows(b) {
		return r, false
	}
	e := d.of(b)
	return e.report, e.stopped.IsZero() && now.Sub(e.report.arrived) < SilenceLimit
}

// peersConfirmStop reports whether a peer has lost contact with a broker too, and no peer contradicts that. A follower
// notices at once that its leader has stopped. A leader notices a closed connection only when it responds to the fetch
// that waits on it, so it contradicts only with a later contact.
//
// The controller's own broker confirms only together with another node's failed check (see suspects).
func (d *detector) peersConfirmStop(img *metadata.Image, b *metadata.Broker, now time.Time) bool {
	all := findPeers(img, b.ID)
	stopped := d.of(b).stopped
	confirmed := len(all) == 0
	for id, follows := range all {
		r, ok := d.reportOf(img.Broker(id), now)
		if !ok {
			continue
		}
		var lost bool
		switch i := slices.IndexFunc(r.contacts, func(c Contact) bool { return c.Broker == b.ID }); {
		case i < 0:
			// The peer has not heard from the broker lately. That counts only in a report from after the first
			// evidence.
			lost = !r.arrived.Before(stopped)
		case r.contacts[i].Age == Lost:
			lost = true
		case follows || r.arrived.Add(-r.contacts[i].Age).After(stopped.Add(transit)):
			// The peer still reaches the broker, so the refusal may concern only this controller.
			return false
		}
		confirmed = confirmed || lost && d.isSecondView(id, b)
	}
	return confirmed
}

// isSecondView reports whether a peer's report on a broker shows more than the network of the controller's node.
func (d *detector) isSecondView(peer int32, b *metadata.Broker) bool {
	return peer != d.local || d.of(b).failedCheck()
}

// peersConfirmSilence reports whether a peer has had the chance to report a later contact with a silent broker.
func (d *detector) peersConfirmSilence(img *metadata.Image, b *metadata.Broker, now time.Time) bool {
	all := findPeers(img, b.ID)
	for id := range all {
		r, ok := d.reportOf(img.Broker(id), now)
		// An earlier report could not have listed a later contact.
		lateEnough := ok && r.arrived.After(d.of(b).alive.Add(outlast))
		if lateEnough && d.isSecondView(id, b) {
			return true
		}
	}
	return len(all) == 0
}

// awaitsConfirmation reports whether a broker seems to have stopped, but is not fenced yet.
func (d *detector) awaitsConfirmation(img *metadata.Image) bool {
	for id, e := range d.brokers {
		if b := img.Broker(id); b != nil && !b.Fenced && !e.stopped.IsZero() {
			return true
		}
	}
	return false
}
