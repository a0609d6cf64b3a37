package liveness

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

const ms = time.Millisecond

// A bench runs a detector on a clock of its own, with the brokers 1 to 3. Broker 1 is the one that fails.
type bench struct {
	*testing.T
	d   *detector
	img *metadata.Image
	now time.Time

	reported bool // broker 2 reports contacts with broker 1
	cutOff   bool // only broker 3, which runs beside the controller, sends heartbeats
}

// imageOf returns an image with the unfenced brokers 1 to n.
func imageOf(t *testing.T, n int32, features ...metadata.BrokerFeature) *metadata.Image {
	var records []metadata.Record
	for id := int32(1); id <= n; id++ {
		records = append(records, &metadata.RegisterBrokerRecord{BrokerID: id, BrokerEpoch: int64(id), Features: features})
	}
	img, _, err := metadata.NewImage("c").Apply(records, int64(n), 1)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

func newBench(t *testing.T, features ...metadata.BrokerFeature) *bench {
	now := time.UnixMilli(1_700_000_000_000)
	return &bench{T: t, d: newDetector(3, true, now), img: imageOf(t, 3, features...), now: now}
}

// running returns a bench whose brokers have been sending frequent heartbeats.
func running(t *testing.T) *bench {
	b := newBench(t, Announce(HeartbeatInterval))
	b.pause(time.Second)
	return b
}

func (b *bench) beat(id int32, contacts ...Contact) {
	b.d.arrived(b.img, b.img.Broker(id), contacts, b.now)
	b.d.answered(id, int64(id), b.now)
}

// silence lets time pass without heartbeats of broker 1. It returns when the broker was first called silent, or 0.
func (b *bench) silence(length time.Duration) (verdictAfter time.Duration) {
	for passed := 50 * ms; passed <= length; passed += 50 * ms {
		b.now = b.now.Add(50 * ms)
		if passed%HeartbeatInterval == 0 {
			b.beat(3)
			if !b.cutOff {
				b.beat(2)
			}
			if b.reported {
				b.beat(2, Contact{1, 400 * ms})
			}
		}
		if v, failed := b.d.judge(b.img, b.img.Broker(1), b.now); failed && verdictAfter == 0 {
			if v.Reason != Silent {
				b.Fatalf("the verdict is %v", v)
			}
			verdictAfter, b.d.of(b.img.Broker(1)).fenced = passed, true
		}
	}
	return verdictAfter
}

// pause is a silence from which broker 1 returns.
func (b *bench) pause(length time.Duration) time.Duration {
	defer b.beat(1)
	return b.silence(length)
}

func (b *bench) want(what string, got, want time.Duration) {
	b.Helper()
	if got != want {
		b.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (b *bench) held() time.Duration { return max(0, b.d.of(b.img.Broker(1)).heldUntil.Sub(b.now)) }

func TestSilenceLimits(t *testing.T) {
	b := running(t)
	for range 100 {
		b.want("verdict after a pause of a second between two heartbeats", b.pause(1500*ms), 0)
	}
	b.want("verdict after", b.silence(time.Minute), SilenceLimit)

	b = newBench(t, Announce(time.Second))
	b.want("with a longer heartbeat interval", b.silence(time.Minute), 5*time.Second)
	b = newBench(t, Announce(10*ms))
	b.want("with a shorter heartbeat interval", b.silence(time.Minute), SilenceLimit)
	b = newBench(t)
	b.want("without an announcement", b.silence(time.Minute), 0)
	b = running(t)
	b.d.silence = false
	b.want("with an explicit session timeout", b.silence(time.Minute), 0)
}

func TestReportedContactKeepsBrokerAlive(t *testing.T) {
	b := running(t)
	b.reported = true
	b.want("while another broker hears it", b.silence(time.Minute), 0)
	b.reported = false
	b.want("after its last contact", b.silence(time.Minute), SilenceLimit-400*ms)
}

func TestControllerDoubtsItself(t *testing.T) {
	b := running(t)
	b.cutOff = true
	b.want("while it hears only its own broker", b.silence(time.Minute), 0)

	b = running(t)
	b.img, _, _ = b.img.Apply([]metadata.Record{&metadata.BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: 2, Fenced: 1}}, 4, 1)
	b.cutOff = true
	b.want("when its own broker is the only other one", b.silence(time.Minute), SilenceLimit)

	b = running(t)
	b.now = b.now.Add(time.Minute)
	b.beat(2)
	b.beat(3)
	b.want("just after its own stall", b.pause(grace-50*ms), 0)
	b.want("the stall does not make the broker look busy", b.silence(time.Minute), SilenceLimit)

	b = running(t)
	b.d.arrived(b.img, b.img.Broker(1), nil, b.now)
	b.want("while a heartbeat waits for its response", b.silence(time.Minute), 0)
	b.d.answered(1, 1, b.now)
	b.want("after the response", b.silence(time.Minute), SilenceLimit)
}

func TestPredecessorGetsNoFreshSession(t *testing.T) {
	b := newBench(t, Announce(HeartbeatInterval))
	b.want("another broker", b.silence(time.Minute), SilenceLimit)

	b = newBench(t, Announce(HeartbeatInterval))
	b.d.predecessor, b.d.deposed = 1, b.now.Add(-2*time.Second)
	b.want("the previous active controller", b.silence(time.Minute), SilenceLimit-2*time.Second)

	b = newBench(t, Announce(HeartbeatInterval))
	b.d.predecessor, b.d.deposed, b.reported = 1, b.now.Add(-2*time.Second), true
	b.beat(2, Contact{1, 0})
	b.want("the previous active controller, which a broker still hears", b.silence(time.Minute), 0)
}

func TestBusyBrokerGetsMoreTime(t *testing.T) {
	b := running(t)
	b.want("a silence just below the limit", b.pause(2400*ms), 0)
	b.want("the next verdict", b.pause(time.Minute), 3600*ms)
	for range memory / time.Second {
		b.pause(1050 * ms)
	}
	b.want("after a calm period", b.silence(time.Minute), SilenceLimit)
}

func TestFlappingBroker(t *testing.T) {
	b := running(t)
	for _, want := range []time.Duration{0, 2, 4, 8, 16, 30, 30} {
		b.want("long outages are detected as quickly as the first", b.pause(20*time.Second), SilenceLimit)
		b.want("the broker stays fenced for", b.held(), want*time.Second)
	}

	b = running(t)
	b.want("the first short outage", b.pause(3*time.Second), SilenceLimit)
	b.want("the second", b.pause(3*time.Second), SilenceLimit)
	b.want("the third", b.pause(3*time.Second), 0)
	b.want("a long one afterwards", b.pause(time.Minute), 2*SilenceLimit)

	restarted := *b.img.Broker(1)
	restarted.Epoch += 10
	if e := b.d.of(&restarted); e.silences != (silences{}) || b.d.knows(b.img.Broker(1)) {
		t.Errorf("a new process has the silences %+v, or the old one still counts", e.silences)
	}
}
