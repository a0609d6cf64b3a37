package lifecycle

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func timingsWith(t *testing.T, settings ...string) Timings {
	t.Helper()
	const file = "node.id=1\nprocess.roles=broker\ncontroller.quorum.voters=2@b:9093\ncontroller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://a:9092\n"
	c, _, err := config.Parse(strings.NewReader(file), "test", settings)
	if err != nil {
		t.Fatal(err)
	}
	return TimingsOf(c)
}

func TestTimings(t *testing.T) {
	f := func(setting string, interval, lease, isolation, leaderSilence int64) {
		t.Helper()
		s := timingsWith(t, setting)
		got := [...]int64{s.HeartbeatInterval.Milliseconds(), s.Lease.Milliseconds(), s.Isolation.Milliseconds(), s.LeaderSilence.Milliseconds()}
		if want := [...]int64{interval, lease, isolation, leaderSilence}; got != want {
			t.Errorf("%s: got %v, want %v", setting, got, want)
		}
	}
	f("gregor.fast.failover.enable=true", 500, 2500, 2500, 1750)
	f("gregor.fast.failover.enable=false", 2000, 9000, 9000, 0)
	f("broker.session.timeout.ms=20000", 2000, 20000, 20000, 1750)
	f("broker.heartbeat.interval.ms=1000", 1000, 5000, 2500, 1750)
	f("broker.heartbeat.interval.ms=3000", 3000, 9000, 2500, 1750)
	f("controller.quorum.fetch.timeout.ms=5000", 500, 2500, 2500, 0)
	if got := TimingsOf(config.Default()); got != (Timings{}) {
		t.Errorf("standalone: got %+v, want zero", got)
	}
}

func TestStanding(t *testing.T) {
	timings, now := timingsWith(t), time.Unix(1e9, 0)
	ago := func(ms time.Duration) time.Time { return now.Add(-ms * time.Millisecond) }
	silent := func(heartbeats, leader time.Duration) func(*Facts) {
		return func(f *Facts) {
			f.Heartbeats = Heartbeats{Epoch: 7, Result: Failed, Responded: ago(heartbeats), Renewed: ago(heartbeats)}
			f.LeaderHeard = ago(leader)
		}
	}
	f := func(name string, change func(*Facts), want Standing) {
		t.Helper()
		facts := Facts{Role: Broker, Self: &metadata.Broker{Epoch: 7}, Heartbeats: Heartbeats{Epoch: 7, Responded: now, Renewed: now}, LeaderHeard: now}
		change(&facts)
		if got := StandingOf(facts, timings, now); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
	only := func(p problem.Problem) []problem.Problem { return []problem.Problem{p} }
	current, stale := Standing{Current: true, HasQuorum: true}, Standing{HasQuorum: true}
	f("healthy", func(*Facts) {}, current)
	f("during an election", silent(2499, 2499), current)
	f("lease ended", silent(2500, 0), stale)
	f("own controller has lost the quorum", silent(0, 2500), stale)
	f("response read after a pause", func(f *Facts) { f.Heartbeats.Renewed = ago(5000) }, stale)
	f("busy controller", silent(5000, 0), stale)
	f("cut off", silent(3000, 2500), Standing{HasQuorum: true, CutOff: true})
	f("session ended", silent(9001, 9001), Standing{CutOff: true, Problems: only(noController(9 * time.Second))})
	f("changes not applied", func(f *Facts) { f.Unapplied = true }, stale)
	f("fenced", func(f *Facts) { f.Self.Fenced = true }, Standing{HasQuorum: true, Problems: only(fenced)})
	f("unregistered", func(f *Facts) { f.Self = nil }, Standing{HasQuorum: true, Problems: only(notRegistered)})
	f("rejected", func(f *Facts) { f.Heartbeats.Result = Rejected }, Standing{HasQuorum: true, Problems: only(notRegistered)})
	f("replaced", func(f *Facts) { f.Self.Epoch++ }, Standing{HasQuorum: true, Problems: only(replaced)})
	f("standalone", func(f *Facts) { *f = Facts{} }, current)
	f("standalone and frozen", func(f *Facts) { *f = Facts{Unapplied: true} }, stale)
	f("controller", func(f *Facts) { *f = Facts{Role: Controller, LeaderSeen: ago(9000)} }, current)
	f("controller without a leader", func(f *Facts) { *f = Facts{Role: Controller, LeaderSeen: ago(10000)} }, Standing{Problems: only(noController(10 * time.Second))})
	f("new controller", func(f *Facts) { *f = Facts{Role: Controller} }, Standing{Problems: only(notElected)})
}
