package lifecycle

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller/liveness"
	"github.com/gregor-kafka/gregor/internal/quorum"
)

// LeaderCheckInterval is how often a dedicated controller updates Facts.LeaderSeen.
const LeaderCheckInterval = 100 * time.Millisecond

// Timings are the intervals and limits of failover. All are zero on a standalone node.
type Timings struct {
	Fast bool // gregor.fast.failover.enable
	// DetectsSilence means that a silent broker is fenced before its session expires. The broker and the active
	// controller must both have it.
	DetectsSilence bool

	Session           time.Duration // broker.session.timeout.ms
	HeartbeatInterval time.Duration
	HeartbeatTimeout  time.Duration
	Lease             time.Duration // the shortest silence after which the controller may fence this broker
	Isolation         time.Duration // how long heartbeat responses and follower fetches are overdue on an isolated broker
	FetchWait         time.Duration // replica.fetch.wait.max.ms
	FetchOverdue      time.Duration // how late a replica fetch's response is when requests start to wait for a failover
	LeaderSilence     time.Duration // quorum.FastFailover.Silence
	Leaderless        time.Duration // how long a dedicated controller may know no leader before the quorum counts as lost
	MetadataStall     time.Duration // how long the metadata disk may hang before the broker gives up its partitions
}

// TimingsOf computes the timings of a node. A timeout that the operator has set replaces the shorter one of fast failover.
func TimingsOf(c *config.Broker) Timings {
	if !c.Mode().Clustered() {
		return Timings{}
	}
	session := c.Milliseconds("broker.session.timeout.ms")
	t := Timings{
		Fast:              c.Bool("gregor.fast.failover.enable"),
		Session:           session,
		HeartbeatInterval: c.Milliseconds("broker.heartbeat.interval.ms"),
		HeartbeatTimeout:  session / 2,
		Lease:             session,
		Isolation:         max(liveness.SilenceLimit, session),
		FetchWait:         c.Milliseconds("replica.fetch.wait.max.ms"),
		FetchOverdue:      liveness.SilenceLimit / 2,
		Leaderless:        max(session, 2*LeaderCheckInterval),
		MetadataStall:     session / 2,
	}
	t.DetectsSilence = t.Fast && !c.IsSet("broker.session.timeout.ms")
	if t.DetectsSilence {
		if !c.IsSet("broker.heartbeat.interval.ms") {
			t.HeartbeatInterval = liveness.HeartbeatInterval
		}
		t.Lease = min(liveness.LimitFor(t.HeartbeatInterval), session)
		t.Isolation = liveness.SilenceLimit
	}
	if t.Fast && !c.IsSet("controller.quorum.fetch.timeout.ms") {
		t.LeaderSilence = quorum.DefaultSilence
	}
	return t
}
