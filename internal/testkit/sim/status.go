package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// A status run compares what the commands, the console's queries and the metrics say with what the producers experience. Its
// faults last until that has been done, so the truth cannot change during a query.
const (
	statusRounds = 4
	faultsAtOnce = 3 // at most

	// After outageMin without an acknowledgement, nothing may call a partition ok.
	outageMin = 10 * time.Second
	// queryMax is how long a command or a page may take.
	queryMax = 5 * time.Second

	metricsPort  = ":9404"
	metricsToken = "scraper"

	// The names under which a Result counts the checks.
	statusChecked = "status checked in an outage"
	statusCleared = "status cleared after the faults"
)

var lastingFaults = []fault{
	{"cut one way", 2, func(b *injection) bool { return b.cut(b.node.Name, b.other.Name) }},
	{"cut both ways", 2, func(b *injection) bool { return b.cut(b.node.Name, b.other.Name) && b.cut(b.other.Name, b.node.Name) }},
	{"isolate", 2, (*injection).isolate},
	{"unplug", 1, (*injection).unplug},
	{"cut off from clients", 1, func(b *injection) bool { return b.cut(b.node.Name, "clients") && b.cut("clients", b.node.Name) }},
	{"freeze", 3, (*injection).freeze},
	{"firewall", 3, (*injection).firewall},
	{"stop", 1, (*injection).stop},
	{"kill", 3, (*injection).kill},
	{"low on space", 2, (*injection).lowSpace},
	{"syncs hang", 2, (*injection).hangSyncs},
}

// checkStatus makes the plan that of a status run.
func (p *plan) checkStatus(rng *rand.Rand) {
	p.focus()
	p.status, p.falseAlarms, p.lagMax = true, 0, pick(rng, []time.Duration{p.lagMax, 30 * time.Second})
}

func (s *simulation) runStatus() {
	if !s.build() || !s.await("replication of the new topics", recoveryTimeout, s.healthy) {
		return
	}
	for p := range int32(partitions) {
		s.startClient(p, func(c *client) { c.produce(s.ctx, 0) })
	}
	for round := 0; round < statusRounds && s.awaitClearStatus(); round++ {
		for range 1 + s.rng.IntN(faultsAtOnce) {
			f, b := s.draw(lastingFaults)
			b.duration = time.Hour
			s.inject(f.name, f, b)
		}
		s.judgeOutage(time.Now())
		s.heal()
	}
	s.awaitClearStatus()
}

// judgeOutage queries the status through each node if partitions have accepted no record for outageMin.
func (s *simulation) judgeOutage(began time.Time) {
	s.await("the outage", time.Hour, func() error {
		if time.Since(began) < outageMin {
			return errors.New("it has only begun")
		}
		return nil
	})
	if len(s.checker.unservedSince(began)) == 0 {
		return
	}
	views := s.viewStatus()
	// A partition that has recovered may rightly be ok. Its producer may first have to time out on each node.
	confirmed := time.Now().Add(time.Duration(len(s.nodes)) * 4 * time.Second)
	s.await("the producers", time.Hour, func() error {
		if time.Now().Before(confirmed) && len(s.checker.unservedSince(began)) > 0 {
			return errors.New("they are still trying")
		}
		return nil
	})
	for _, p := range s.checker.unservedSince(began) {
		s.faults[statusChecked]++
		for _, v := range views {
			if v.ok[p] {
				s.checker.violate("partition %d has accepted no record for %v, but %s finds nothing wrong: %+v", p, outageMin, v.name, v.detail)
			}
		}
	}
}

// awaitClearStatus waits until the cluster works, and then until no view shows a problem.
func (s *simulation) awaitClearStatus() bool {
	began := time.Now()
	works := func() error { return cmp.Or(s.healthy(), s.checker.servedSince(began)) }
	if !s.await("recovery after the faults", 2*recoveryTimeout, works) {
		return false
	}
	s.faults[statusCleared]++
	return s.await("the end of all problems", outageMin, func() error {
		for _, v := range s.viewStatus() {
			if v.ok != allOK(true) {
				return fmt.Errorf("%s reports %v", v.name, v.detail)
			}
		}
		return nil
	})
}

// A statusView is the result of one query.
type statusView struct {
	name   string
	ok     [partitions]bool // the view shows nothing that concerns the partition
	detail any
}

func allOK(ok bool) (all [partitions]bool) {
	for p := range all {
		all[p] = ok
	}
	return all
}

// statusQueries are the commands. The console's pages show the results of Overview, MeasureTopics and DescribeTopics.
var statusQueries = map[string]func(context.Context, *admin.Client) statusView{
	"cluster health": func(ctx context.Context, c *admin.Client) statusView {
		h, err := c.Health(ctx)
		return statusView{ok: allOK(err == nil && h.Healthy()), detail: []any{h, err}}
	},
	"the cluster page": func(ctx context.Context, c *admin.Client) statusView {
		o, err := c.Overview(ctx)
		return statusView{ok: allOK(err == nil && len(o.Problems) == 0), detail: []any{o, err}}
	},
	"topics list": func(ctx context.Context, c *admin.Client) statusView {
		list, _, err := c.SummarizeTopics(ctx, false)
		ok := slices.ContainsFunc(list, func(t admin.TopicSummary) bool { return t.Name == topicName && t.Healthy() })
		return statusView{ok: allOK(ok), detail: []any{list, err}}
	},
	"topics describe": func(ctx context.Context, c *admin.Client) (v statusView) {
		list, err := c.DescribeTopics(ctx, topicName)
		for _, t := range list {
			for _, p := range t.Partitions {
				v.ok[p.Partition] = p.Status == admin.StatusOK || p.Status == admin.StatusUnderReplicated
			}
		}
		v.detail = []any{list, err}
		return v
	},
}

// viewStatus runs all queries at once, with each node as the bootstrap server, and scrapes the metrics.
func (s *simulation) viewStatus() (views []statusView) {
	results, count := make(chan statusView, 1+len(s.nodes)*len(statusQueries)), 1
	s.running.Go(func() { results <- s.viewMetrics() })
	for _, n := range s.nodes {
		for name := range statusQueries {
			count++
			s.running.Go(func() { results <- s.query(name, n) })
		}
	}
	s.await("the status queries", time.Minute, func() error {
		for len(results) > 0 {
			views = append(views, <-results)
		}
		if len(views) < count {
			return fmt.Errorf("%d of %d have returned", len(views), count)
		}
		return nil
	})
	return views
}

func (s *simulation) query(name string, through *node) statusView {
	v := statusView{}
	c, err := admin.Connect(s.ctx, admin.Brokers{Addresses: []string{through.address()}, Dial: s.clients.Dial, Timeout: queryMax})
	if err != nil {
		v.detail = err
	} else {
		defer c.Close()
		began := time.Now()
		v = statusQueries[name](s.ctx, c)
		if took := time.Since(began); took > queryMax {
			s.checker.violate("%s through node %d took %v", name, through.id, took)
		}
	}
	v.name = fmt.Sprintf("%s through node %d", name, through.id)
	return v
}

var alarmingSample = regexp.MustCompile(`(?m)^(gregor_health_problems\{.*\}|kafka_controller_kafkacontroller_offlinepartitionscount) [1-9].*`)

// viewMetrics finds nothing wrong if all nodes can be scraped, and none counts a problem or an offline partition.
func (s *simulation) viewMetrics() statusView {
	client := &http.Client{Timeout: queryMax, Transport: &http.Transport{DialContext: s.clients.Dial, DisableKeepAlives: true}}
	for _, n := range s.nodes {
		request, _ := http.NewRequest(http.MethodGet, "http://"+n.Name+metricsPort+"/metrics", nil) // the URL is valid
		request.Header.Set("Authorization", "Bearer "+metricsToken)
		resp, err := client.Do(request)
		if err != nil {
			return statusView{name: "a scrape", detail: err}
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if sample := alarmingSample.Find(text); err != nil || resp.StatusCode != http.StatusOK || sample != nil {
			return statusView{name: "a scrape", detail: []any{n.id, resp.Status, string(sample), err}}
		}
	}
	return statusView{name: "a scrape", ok: allOK(true)}
}

// unservedSince returns the partitions that have acknowledged no record which was sent after t.
func (c *checker) unservedSince(t time.Time) (list []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for p := range c.ledgers {
		if c.ledgers[p].served.Before(t) {
			list = append(list, p)
		}
	}
	return list
}
