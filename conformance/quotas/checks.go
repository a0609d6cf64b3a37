package main

import (
	"context"
	"log"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
)

// precedence sets quotas for all eight entities and removes them in order of precedence. It returns how many were in
// effect just before their removal. It infers the effective limit from how much one request adds to the throttle time.
func (s server) precedence() (found int) {
	entities := []string{"user=ANONYMOUS client-id=p", "user=ANONYMOUS client-id", "user=ANONYMOUS", "user client-id=p", "user client-id", "user", "client-id=p", "client-id"}
	for i, e := range entities {
		s.alter(e, "producer_byte_rate", float64(i+1))
	}
	throttle := func() float64 { return throttleOf(s.once("p", produce())).Seconds() }
	for i, e := range entities {
		if eventually(func() bool { before := throttle(); return math.Round(batchSize/(throttle()-before)) == float64(i+1) }) {
			found++
		}
		s.alter(e, "producer_byte_rate", 0)
	}
	eventually(func() bool { return throttle() == 0 })
	return found
}

// A load uses as much of a quota as the broker allows. use returns the amount that one call got.
type load struct {
	entity, key string
	limit       float64
	use         func(server, *peer.Client) int
}

var loads = []load{
	{"client-id=steady", "producer_byte_rate", 50_000, func(_ server, c *peer.Client) int { call(c, produce()); return batchSize }},
	{"client-id=steady", "consumer_byte_rate", 50_000, func(_ server, c *peer.Client) int {
		return batchSize * len(call(c, fetch()).(*kmsg.FetchResponse).Topics)
	}},
	{"client-id=steady", "controller_mutation_rate", 10, func(_ server, c *peer.Client) int {
		if call(c, create(5)).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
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

// steadyRate measures the rate after the initial burst. Quota windows keep admitting traffic in bursts, so the rate is
// the slope of a least-squares fit that gives little weight to both ends. That makes it independent of where the bursts
// fall.
func (l load) steadyRate(s server) float64 {
	const settle, measure = 2, 40 // seconds
	s.alter(l.entity, l.key, l.limit)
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

// firstThrottle repeats a request under a quota until it is throttled, and returns the throttle time. It returns 0 if
// the broker responds to the next request before that time has passed.
func (s server) firstThrottle(key string, limit float64, req kmsg.Request) (throttle time.Duration) {
	c := s.dial(key, 1)
	defer c.Close()
	s.alter("client-id="+key, key, limit)
	var sent time.Time
	eventually(func() bool {
		sent = time.Now()
		throttle = throttleOf(call(c, req))
		return throttle > 0
	})
	call(c, kmsg.NewPtrListGroupsRequest())
	if time.Since(sent) < throttle-5*time.Millisecond { // Kafka's clock has millisecond resolution
		log.Printf("%s, %s: got a response after %v, within a throttle time of %v", s, key, time.Since(sent), throttle)
		return 0
	}
	return throttle
}

func (s server) produceThrottle() time.Duration {
	return s.firstThrottle("producer_byte_rate", 500, produce())
}
func (s server) fetchThrottle() time.Duration {
	return s.firstThrottle("consumer_byte_rate", 1250, fetch())
}
func (s server) requestThrottle() time.Duration {
	return s.firstThrottle("request_percentage", 1e-6, produce())
}

// mutationThrottle uses the last version that is throttled for its own mutations, because that throttle time does not
// depend on the time between two requests.
func (s server) mutationThrottle() time.Duration {
	return s.firstThrottle("controller_mutation_rate", 1, permissive{create(21)})
}

type permissive struct{ kmsg.Request }

func (permissive) MaxVersion() int16 { return 5 }

// changes sets a quota, raises it, lowers it and removes it.
func (s server) changes() bool {
	c := s.dial("changes", 1)
	defer c.Close()
	for _, limit := range []float64{0, 1e-6, 1000, 1e-6, 0} {
		s.alter("client-id=changes", "request_percentage", limit)
		if !eventually(func() bool { return (throttleOf(call(c, produce())) > 0) == (limit == 1e-6) }) {
			return false
		}
	}
	return true
}

func compareRejections() {
	for _, l := range []load{
		{key: "producer_byte_rate", limit: 1}, {entity: "group=g", key: "producer_byte_rate", limit: 1}, {entity: "user=", key: "producer_byte_rate", limit: 1},
		{entity: "ip", key: "producer_byte_rate", limit: 1}, {entity: "ip", key: "connection_creation_rate", limit: 1 << 31},
		{entity: "ip=1:2", key: "connection_creation_rate", limit: 1}, {entity: "user", key: "request_percentage", limit: -1},
		{entity: "user", key: "consumer_byte_rate", limit: 1.5}, {entity: "user", key: "consumer_byte_rate", limit: 1e19}, {entity: "user", key: "unknown"},
	} {
		g, k := both(func(s server) string { return s.alter(l.entity, l.key, l.limit) })
		report(g == k, "alter %q %s=%v: %q", l.entity, l.key, l.limit, g)
		if g != k {
			log.Printf("Kafka returned %q", k)
		}
	}
}
