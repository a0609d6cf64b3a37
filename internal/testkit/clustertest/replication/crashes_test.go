package replication

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/race"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

var (
	schedules    = flag.Int("schedules", 0, "number of random schedules that TestRandomSchedules runs; the default depends on LONG")
	scheduleSeed = flag.Uint64("schedule", 0, "seed of the first schedule")
)

// A single broker is stopped, killed and crashed at random points. A record that was acknowledged and flushed, by
// flush.messages=1 or by a clean shutdown, is never lost. A kill loses no acknowledged record, and a power loss may
// lose only unflushed ones.
func TestRandomSchedules(t *testing.T) {
	t.Parallel()
	count := cmp.Or(*schedules, testsize.Of(15, 250))
	if race.Enabled {
		count = min(count, 25)
	}
	began := time.Now()
	for i := range count {
		seed := *scheduleSeed + uint64(i)
		bubble.Test(t, func(t *testing.T) { newSchedule(t, seed).run() })
	}
	t.Logf("%d schedules in %v", count, time.Since(began).Round(time.Millisecond))
}

// A schedule is one random history of one broker.
type schedule struct {
	t       *testing.T
	seed    uint64
	rng     *rand.Rand
	cluster *harness.TestCluster
	node    *cluster.Node
	topics  []*sentTo
	client  *kgo.Client
	history []string
}

// A sentTo is a topic and the records that were sent to it, in order.
type sentTo struct {
	name    string
	flushed bool // records are flushed before they are acknowledged
	sent    []sentRecord
}

type sentRecord struct {
	value string
	state recordState
}

// A recordState is the durability guarantee that a record has.
type recordState int

const (
	unknown recordState = iota // not acknowledged: it may or may not be in the log
	written                    // acknowledged: it survives a kill
	durable                    // flushed: it also survives a power loss
)

func newSchedule(t *testing.T, seed uint64) *schedule {
	c := harness.New(t)
	c.Random, c.LogLevel = random.NewSeeded(seed).Stream, slog.LevelError
	c.Configure([]string{harness.Standalone}, 1)
	c.Start(1)
	s := &schedule{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 10)), cluster: c, node: c.Node(1)}
	s.topics = []*sentTo{{name: "flushed", flushed: true}, {name: "plain"}}
	s.client = c.FastClient(kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.RecordDeliveryTimeout(time.Second), kgo.ProducerLinger(0))
	for _, to := range s.topics {
		configs := map[string]*string{"internal.segment.bytes": new("2000")}
		if to.flushed {
			configs["flush.messages"] = new("1")
		}
		_, err := kadm.NewClient(s.client).CreateTopic(t.Context(), 1, 1, configs, to.name)
		c.Must(err)
	}
	return s
}

func (s *schedule) run() {
	defer s.client.Close()
	defer func() {
		if s.t.Failed() {
			s.t.Logf("history: %q", s.history)
			s.t.Logf("run it again with -run %s -schedules=1 -schedule=%d", s.t.Name(), s.seed)
		}
	}()
	for range 3 + s.rng.IntN(4) {
		s.produceSome()
		s.end()
		s.node.Start()
		s.compare()
	}
}

func (s *schedule) logf(format string, args ...any) {
	s.history = append(s.history, fmt.Sprintf(format, args...))
}

// produceSome sends records. In half of the calls, the process loses its disk after a random number of changes.
func (s *schedule) produceSome() {
	if s.rng.IntN(2) == 0 {
		after := s.rng.IntN(20)
		s.logf("the process ends after %d changes", after)
		killAfter(s.node.Disk, after)
	}
	for range s.rng.IntN(8) {
		switch s.rng.IntN(6) {
		case 0:
			pause := time.Duration(s.rng.Int64N(int64(2 * time.Minute)))
			s.logf("%v pass", pause)
			time.Sleep(pause)
		default:
			s.produce(s.topics[s.rng.IntN(len(s.topics))])
		}
	}
}

func killAfter(disk *vfs.Mem, changes int) {
	var left atomic.Int64
	left.Store(int64(changes))
	disk.SetHook(func(op vfs.Op) error {
		if op.Kind.Changes() && left.Add(-1) < 0 {
			disk.SetHook(nil)
			disk.Kill() // the later Node.Kill keeps what was written so far
		}
		return nil
	})
}

func (s *schedule) produce(to *sentTo) {
	r := &kgo.Record{Topic: to.name, Value: fmt.Appendf(make([]byte, 0, 500), "%d-%0*d", len(to.sent), 1+s.rng.IntN(400), 0)}
	sent := sentRecord{value: string(r.Value)}
	if err := s.client.ProduceSync(s.t.Context(), r).FirstErr(); err == nil {
		sent.state = written
		if to.flushed {
			sent.state = durable
		}
	}
	s.logf("produced %d to %s: state %d", len(to.sent), to.name, sent.state)
	to.sent = append(to.sent, sent)
}

// end stops, kills or crashes the broker.
func (s *schedule) end() {
	switch way := s.rng.IntN(3); way {
	case 0:
		s.logf("stopped")
		if err := s.stop(); err == nil {
			s.each(func(r *sentRecord) {
				if r.state == written {
					r.state = durable
				}
			})
		}
	case 1:
		s.logf("killed")
		s.node.Kill()
	case 2:
		s.logf("crashed")
		s.node.Crash(s.rng)
		s.each(func(r *sentRecord) {
			if r.state == written {
				r.state = unknown
			}
		})
	}
}

// stop shuts the broker down cleanly, unless killAfter has already taken its disk away.
func (s *schedule) stop() error {
	if _, err := s.node.Disk.Stat("/data"); err != nil {
		s.node.Kill()
		return errors.New("the broker was already killed")
	}
	s.node.RepairDisk()
	s.node.Stop()
	return nil
}

func (s *schedule) each(f func(*sentRecord)) {
	for _, to := range s.topics {
		for i := range to.sent {
			f(&to.sent[i])
		}
	}
}

// compare reads both topics. Every guaranteed record must be there, once and in order, and no record that was not sent.
// A record that is missing now must not reappear later.
func (s *schedule) compare() {
	for _, to := range s.topics {
		got := s.cluster.Values(s.client, to.name)
		kept := to.sent[:0:0]
		for _, r := range to.sent {
			switch {
			case len(got) > 0 && got[0] == r.value:
				got = got[1:]
				r.state = max(r.state, written) // a consumer has seen it
				kept = append(kept, r)
			case r.state != unknown:
				s.t.Errorf("%s: %q is lost, its state is %d", to.name, r.value, r.state)
			}
		}
		if len(got) > 0 {
			s.t.Errorf("%s: %q was not sent, or is duplicated or out of order", to.name, got)
		}
		to.sent = kept
	}
}
