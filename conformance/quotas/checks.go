package main

import (
	"context"
	"log"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/peer"
)

// precedence removes the eight entities, the strongest first, and counts those that were in force before that. The bound shows in
// how much one request adds to the throttle time.
func (s server) precedence() (found int) {
	entities := []string{"user=ANONYMOUS client-id=p", "user=ANONYMOUS client-id", "user=ANONYMOUS", "user client-id=p", "user client-id", "user", "client-id=p", "client-id"}
	for i, e := range entities {
		s.alter(e, "producer_byte_rate", float64(i+1))
	}
	pause := func() float64 { return pauseIn(s.once("p", produce())).Seconds() }
	for i, e := range entities {
		if eventually(func() bool { before := pause(); return math.Round(batchSize/(pause()-before)) == float64(i+1) }) {
			found++
		}
		s.alter(e, "producer_byte_rate", 0)
	}
	eventually(func() bool { return pause() == 0 })
	return found
}

// A load uses as much of a quota as it is let. use returns how much it got.
type load struct {
	entity, key string
	bound       float64
	use         func(server, *peer.Client) int
}

var loads = []load{
	{"client-id=steady", "producer_byte_rate", 50_000, func(_ server, c *peer.Client) int { ask(c, produce()); return batchSize }},
	{"client-id=steady", "consumer_byte_rate", 50_000, func(_ server, c *peer.Client) int {
		return batchSize * len(ask(c, fetch()).(*kmsg.FetchResponse).Topics)
	}},
	{"client-id=steady", "controller_mutation_rate", 10, func(_ server, c *peer.Client) int {
		if ask(c, create(5)).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
			return 0
		}
		return 5
	}},
	{"ip=127.0.0.2", "connection_creation_rate", 5, func(s server, _ *peer.Client) int {
		c := s.dial("connecting", 2)
		defer c.Close()
		if _, err := c.Request(context.Background(), kmsg.NewPtrApiVersionsRequest(), 0); err != nil {
			return 0
		}
		return 1
	}},
}

// steadyRate measures behind the first burst. Windows let through in bursts ever after, so it is the slope of the line that fits what
// was used best, with little weight at both ends: that does not depend on where they fall.
func (l load) steadyRate(s server) float64 {
	const settle, measure = 2, 40 // seconds
	s.alter(l.entity, l.key, l.bound)
	var used atomic.Int64
	go func() { // until the program ends
		for c := s.dial("steady", 1); ; time.Sleep(20 * time.Millisecond) {
			used.Add(int64(l.use(s, c)))
		}
	}()
	time.Sleep(settle * time.Second)
	var n, sx, sy, sxx, sxy float64
	for began := time.Now(); time.Since(began).Seconds() < measure; time.Sleep(100 * time.Millisecond) {
		x, y := time.Since(began).Seconds(), float64(used.Load())
		w := math.Pow(math.Sin(math.Pi*x/measure), 2)
		n, sx, sy, sxx, sxy = n+w, sx+w*x, sy+w*y, sxx+w*x*x, sxy+w*x*y
	}
	return (n*sxy - sx*sy) / (n*sxx - sx*sx)
}

// firstPause repeats a request under a quota until there is a throttle time. It returns 0 if the next one is answered before that is over.
func (s server) firstPause(key string, bound float64, req kmsg.Request) (pause time.Duration) {
	c := s.dial(key, 1)
	defer c.Close()
	s.alter("client-id="+key, key, bound)
	var sent time.Time
	eventually(func() bool {
		sent = time.Now()
		pause = pauseIn(ask(c, req))
		return pause > 0
	})
	if ask(c, kmsg.NewPtrListGroupsRequest()); time.Since(sent) < pause-5*time.Millisecond { // Kafka's clock has milliseconds
		log.Printf("%s, %s: an answer %v into a throttle time of %v", s, key, time.Since(sent), pause)
		return 0
	}
	return pause
}

func (s server) producePause() time.Duration {
	return s.firstPause("producer_byte_rate", 500, produce())
}
func (s server) fetchPause() time.Duration { return s.firstPause("consumer_byte_rate", 1250, fetch()) }
func (s server) requestPause() time.Duration {
	return s.firstPause("request_percentage", 1e-6, produce())
}

// mutationPause uses the last version that pauses for its own debt: that does not depend on the time between two requests.
func (s server) mutationPause() time.Duration {
	return s.firstPause("controller_mutation_rate", 1, permissive{create(21)})
}

type permissive struct{ kmsg.Request }

func (permissive) MaxVersion() int16 { return 5 }

// changes sets a quota, raises it, lowers it and removes it.
func (s server) changes() bool {
	c := s.dial("changes", 1)
	defer c.Close()
	for _, bound := range []float64{0, 1e-6, 1000, 1e-6, 0} {
		s.alter("client-id=changes", "request_percentage", bound)
		if !eventually(func() bool { return (pauseIn(ask(c, produce())) > 0) == (bound == 1e-6) }) {
			return false
		}
	}
	return true
}

func compareRefusals() {
	for _, l := range []load{
		{key: "producer_byte_rate", bound: 1}, {entity: "group=g", key: "producer_byte_rate", bound: 1}, {entity: "user=", key: "producer_byte_rate", bound: 1},
		{entity: "ip", key: "producer_byte_rate", bound: 1}, {entity: "ip", key: "connection_creation_rate", bound: 1 << 31},
		{entity: "ip=1:2", key: "connection_creation_rate", bound: 1}, {entity: "user", key: "request_percentage", bound: -1},
		{entity: "user", key: "consumer_byte_rate", bound: 1.5}, {entity: "user", key: "consumer_byte_rate", bound: 1e19}, {entity: "user", key: "unknown"},
	} {
		g, k := both(func(s server) string { return s.alter(l.entity, l.key, l.bound) })
		if report(g == k, "alter %q %s=%v: %q", l.entity, l.key, l.bound, g); g != k {
			log.Printf("Kafka says %q", k)
		}
	}
}
