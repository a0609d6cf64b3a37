package admin

import (
	"cmp"
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/security/visibility"
)

// quorumSourcesMax is how many brokers are asked for the quorum. One of them may be cut off from the active controller.
const quorumSourcesMax = 3

// statusStep returns the context for the requests of a status query, which run concurrently. Together with the time that
// reachable has spent on brokers that hang, the query then ends within five seconds.
func (c *Client) statusStep(ctx context.Context) (context.Context, context.CancelFunc) {
	if len(c.outage.brokers) > 0 || c.outage.hanging {
		return context.WithTimeout(ctx, promptTimeout)
	}
	return context.WithTimeout(ctx, surveyTimeout)
}

// An inquiry is a further query that runs during a survey. It may read the brokers and the partitions of s.
type inquiry func(ctx context.Context, c *Client, s *clusterState)

// survey collects everything from which the problems of a cluster follow, also if nodes hang or the quorum is lost.
func (c *Client) survey(ctx context.Context, inquiries ...inquiry) (*clusterState, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	m, err := topicMetadata(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	s := stateOf(m)
	s.hideProbeTopics()
	limited, cancel := c.statusStep(ctx)
	defer cancel()
	var requests sync.WaitGroup
	for _, inquire := range inquiries {
		basics := *s
		requests.Go(func() { inquire(limited, c, &basics) })
	}
	requests.Go(func() {
		s.storageProblems = c.storageProblems(limited, s.brokers)
		s.unavailable = c.unavailablePartitions(limited, s)
	})
	requests.Go(func() { c.surveyController(limited, s) })
	hidden, uncheckedErr := visibility.Topics(limited, c.kafka, visibility.WithPartitions)
	if uncheckedErr == nil && hidden.Unknown() {
		s.unchecked, uncheckedErr = c.fencedBrokers(limited)
	}
	requests.Go(func() { s.fenced, _ = c.fencedBrokers(limited) }) // Kafka lists them only since version 4.0
	requests.Wait()
	if uncheckedErr == nil {
		s.hidden = hidden
	}
	if len(s.problems()) == 0 { // otherwise the verdict is known
		err = uncheckedErr
	}
	return s, cmp.Or(ctx.Err(), err)
}

// controllerSources returns spare connections to some brokers of s, for requests that they forward to the active controller.
// A connection is opened only when it is used.
func (c *Client) controllerSources(s *clusterState) (spares []promptBroker, release func(), _ error) {
	var addresses []string
	for _, id := range s.brokerIDs() {
		if c.outage.brokers[id] == nil {
			addresses = append(addresses, addressOf(s.brokers[id]))
		}
	}
	if addresses == nil { // the advertised addresses may be wrong
		addresses, _ = c.kafka.OptValue(kgo.SeedBrokers).([]string)
	}
	var releases []func()
	release = func() {
		for _, f := range releases {
			f()
		}
	}
	for _, address := range addresses[:min(len(addresses), quorumSourcesMax)] {
		spare, closeSpare, err := c.spareConnection(address)
		if err != nil {
			release()
			return nil, nil, err
		}
		spares, releases = append(spares, spare), append(releases, closeSpare)
	}
	return spares, release, nil
}

// surveyController fills in the parts of s that only the active controller knows.
func (c *Client) surveyController(ctx context.Context, s *clusterState) {
	spares, release, err := c.controllerSources(s)
	if err != nil {
		s.quorumErr = err
		return
	}
	defer release()
	var source int
	s.quorum, source, s.quorumErr = firstSuccess(ctx, func() {}, len(spares), 2*hedgeDelay, func(i int) (quorumPartition, error) {
		return quorumFrom(ctx, spares[i])
	})
	if s.quorumErr != nil {
		return
	}
	if s.hasShortISR() {
		s.running, _ = reassignmentsFrom(ctx, spares[source]) // without them, the partitions count as under-replicated
	}
	s.elections = electionProblems(ctx, spares[source], s)
	s.repair = activeRepair(ctx, spares[source])
}
