package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

const (
	// reachTimeout is how long a broker may take for a small request before a query continues without it.
	reachTimeout = 2 * time.Second

	// outageStepTimeout limits each step of a query during an outage, because a broker that responds to small requests
	// may wait for one that does not.
	outageStepTimeout = time.Second

	// During an outage, a failed request is repeated quickly, so that it can reach another broker.
	outageRetries      = 100
	outageRetryBackoff = 2 * time.Millisecond
)

// An outage is what a query has found to be unavailable before it started.
type outage struct {
	online       []int32         // the brokers in the metadata
	brokers      map[int32]error // the online brokers that cannot be reached, with the reason
	coordinators error           // set if partitions of __consumer_offsets have no leader
	hanging      bool            // a broker or a bootstrap server has neither responded nor refused the connection
}

func (o outage) exists() bool { return len(o.brokers) > 0 || o.coordinators != nil }

// step returns the context for one step of a query. It ends after limit, or earlier during an outage.
func (c *Client) step(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if c.outage.exists() {
		limit = min(limit, outageStepTimeout)
	}
	return context.WithTimeout(ctx, limit)
}

// A contact is an address to which franz-go may send requests.
type contact struct {
	id      int32 // -1 unless it is an online broker
	address string
	broker  kmsg.Requestor // nil if franz-go may not know the address
	err     error          // nil if it has responded
}

// reachable returns a Client for one query. It finds the brokers that hang, and makes every request to them
// fail at once, so that the query waits for them only once. franz-go would otherwise wait for them in each step, also in
// requests that any broker can serve. The caller must call release.
func (c *Client) reachable(ctx context.Context) (_ *Client, release func(), _ error) {
	source, s, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, nil, err
	}
	m, err := topicMetadata(ctx, source, topic.ConsumerOffsets)
	if err != nil {
		return nil, nil, err
	}
	view := *c
	view.outage = outage{online: s.brokerIDs(), brokers: map[int32]error{}, coordinators: offlineCoordinators(leaderTableOf(m.Topics), topic.ConsumerOffsets, "groups")}
	var responding []string
	failures := map[string]error{}
	for _, to := range c.checkContacts(ctx, c.contacts(s)) {
		failure, _ := errors.AsType[unreachableError](to.err)
		view.outage.hanging = view.outage.hanging || failure.hangs()
		switch {
		case to.err == nil:
			responding = append(responding, to.address)
		case to.id >= 0:
			view.outage.brokers[to.id], failures[to.address] = to.err, to.err
		default:
			failures[to.address] = to.err
		}
	}
	fenced := len(c.kafka.DiscoveredBrokers()) > len(s.brokers) // franz-go still knows a broker that may hang
	if len(responding) == 0 || len(failures) == 0 && !fenced {
		return &view, func() {}, nil
	}
	if view.kafka, err = c.clientWithout(ctx, failures, responding); err != nil {
		return nil, nil, err
	}
	return &view, view.Close, nil
}

// ForQueries returns a Client for several queries in a row, which then wait only once for brokers that hang. The caller
// must call release.
func (c *Client) ForQueries(ctx context.Context) (_ *Client, release func(), _ error) {
	return c.reachable(ctx)
}

// ForChange returns a Client with new connections, for planning and making one change. It does not wait for brokers that
// hang, and has none of the coordinators that a long-lived Client has cached. The caller must call release.
func (c *Client) ForChange(ctx context.Context) (_ *Client, release func(), _ error) {
	view, release, err := c.reachable(ctx)
	if err != nil || view.kafka != c.kafka {
		return view, release, err
	}
	if view.kafka, err = c.newKafkaClient(ctx); err != nil {
		return nil, nil, err
	}
	return view, view.Close, nil
}

// outagePlanTimeout limits Plan during an outage. Without a quorum, a broker holds a request for the controller for a minute.
const outagePlanTimeout = 3 * time.Second

// Plan calls a function that validates a change with a Client from ForChange. If brokers are unreachable, it limits the
// time, and names them in the error.
func (c *Client) Plan(ctx context.Context, plan func(context.Context) error) error {
	if len(c.outage.brokers) == 0 {
		return plan(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, outagePlanTimeout)
	defer cancel()
	err := plan(ctx)
	if err == nil || Denied(err) || !Unanswered(err) && ctx.Err() == nil {
		return err
	}
	ids := slices.Sorted(maps.Keys(c.outage.brokers))
	if first := c.outage.brokers[ids[0]]; Unauthenticated(first) {
		return fmt.Errorf("the change cannot be checked, so nothing was changed: %w", first)
	}
	return fmt.Errorf("the change cannot be checked, so nothing was changed. The brokers %v are unavailable, and the cluster may have no "+
		"active controller: %w", ids, c.outage.brokers[ids[0]])
}

// contacts returns the online brokers and the bootstrap servers.
func (c *Client) contacts(s *clusterState) (list []contact) {
	for id, b := range s.brokers {
		list = append(list, contact{id: id, address: addressOf(b), broker: c.promptBroker(id)})
	}
	addresses, _ := c.kafka.OptValue(kgo.SeedBrokers).([]string)
	for i, seed := range c.kafka.SeedBrokers() {
		if !slices.ContainsFunc(list, func(to contact) bool { return to.address == addresses[i] }) {
			list = append(list, contact{id: -1, address: addresses[i], broker: promptBroker{seed}})
		}
	}
	return list
}

// checkContacts sends a small request to all contacts at once, and returns them with the results within reachTimeout. It adds the
// brokers that the responses name, because franz-go learns of a fenced broker from any broker whose metadata is stale.
func (c *Client) checkContacts(ctx context.Context, list []contact) []contact {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	type result struct {
		index int
		resp  *kmsg.MetadataResponse
		err   error
	}
	results, finished := make(chan result), map[int]error{}
	for started := 0; len(finished) < len(list) && ctx.Err() == nil; {
		for ; started < len(list); started++ {
			go func(i int, to contact) { // may outlast ctx, which franz-go ignores while it sets up a connection
				resp, err := c.pingContact(ctx, to)
				select {
				case results <- result{i, resp, err}:
				case <-ctx.Done():
				}
			}(started, list[started])
		}
		select {
		case r := <-results:
			finished[r.index] = r.err
			if r.err == nil {
				list = withBrokersOf(r.resp, list)
			}
		case <-ctx.Done():
		}
	}
	for i := range list {
		err, ok := finished[i]
		if !ok {
			err = ctx.Err()
		}
		if err != nil {
			list[i].err = unreachableError{list[i].address, err}
		}
	}
	return list
}

// withBrokersOf appends the brokers of m that list lacks.
func withBrokersOf(m *kmsg.MetadataResponse, list []contact) []contact {
	for _, b := range brokersOf(m) {
		address := addressOf(b)
		if !slices.ContainsFunc(list, func(to contact) bool { return to.address == address }) {
			list = append(list, contact{id: -1, address: address})
		}
	}
	return list
}

func (c *Client) pingContact(ctx context.Context, to contact) (*kmsg.MetadataResponse, error) {
	if to.broker != nil {
		return ping(ctx, to.broker)
	}
	spare, release, err := c.spareConnection(to.address)
	if err != nil {
		return nil, err
	}
	defer release()
	return ping(ctx, spare)
}

// An unreachableError says why a query continues without a broker. It does not wrap its cause, because franz-go does not
// repeat a request after the error of a context.
type unreachableError struct {
	address string
	cause   error
}

func (e unreachableError) hangs() bool { return errors.Is(e.cause, context.DeadlineExceeded) }

func (e unreachableError) Error() string {
	if e.hangs() {
		return fmt.Sprintf("%s did not respond within %v", e.address, reachTimeout)
	}
	if Unauthenticated(e.cause) {
		return fmt.Sprintf("%s %s: %s", e.address, credentialsRejected, contactFailure(e.cause))
	}
	return fmt.Sprintf("%s is unreachable: %s", e.address, contactFailure(e.cause))
}

// Is lets Unauthenticated see the cause.
func (e unreachableError) Is(target error) bool {
	return target == kerr.SaslAuthenticationFailed && Unauthenticated(e.cause)
}

// Temporary makes franz-go repeat a request. One that any broker can serve then goes to the next broker.
func (unreachableError) Temporary() bool { return true }

// clientWithout returns a franz-go client with the options of c that never connects to the addresses in failures.
func (c *Client) clientWithout(ctx context.Context, failures map[string]error, seeds []string) (*kgo.Client, error) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9) // later ones have topic IDs, for whose names franz-go tries only four brokers
	dial := c.kafka.OptValue(kgo.Dialer).(func(ctx context.Context, network, address string) (net.Conn, error))
	return c.newKafkaClient(ctx, kgo.SeedBrokers(seeds...), kgo.MaxVersions(versions),
		kgo.RequestRetries(outageRetries), kgo.RetryBackoffFn(func(int) time.Duration { return outageRetryBackoff }),
		kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			if err := failures[address]; err != nil {
				return nil, err
			}
			return dial(ctx, network, address)
		}))
}

// reconnected returns a Client like c with new connections, if late says that a step has run out of time during an outage.
// The request of that step still blocks its connection, because franz-go waits for the response. The caller must call release.
func (c *Client) reconnected(ctx context.Context, late bool) (_ *Client, release func(), err error) {
	if !late || !c.outage.exists() {
		return c, func() {}, nil
	}
	view := *c
	if view.kafka, err = c.newKafkaClient(ctx); err != nil {
		return nil, nil, err
	}
	return &view, view.Close, nil
}

// newKafkaClient returns a connected franz-go client with the options of c and the given ones.
func (c *Client) newKafkaClient(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	client, err := kgo.NewClient(append(slices.Concat(c.kafka.Opts(), opts), kgo.DisableClientMetrics())...)
	if err != nil {
		return nil, err
	}
	if err := client.Ping(ctx); err != nil { // loads the list of brokers from a seed
		client.Close()
		return nil, err
	}
	return client, nil
}
