package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the requests for views that must appear promptly while a broker hangs. franz-go would send them to any
// broker, and wait for it.

const (
	// promptTimeout limits the wait for a small response from one broker.
	promptTimeout = 2 * time.Second

	// hedgeDelay is how long a broker may take before the next one gets the same request.
	hedgeDelay = 300 * time.Millisecond
)

// A promptBroker sends requests to one broker. It repeats a request that fails, because the connection may have been
// closed since the last one.
type promptBroker struct{ broker *kgo.Broker }

func (c *Client) promptBroker(id int32) promptBroker { return promptBroker{c.kafka.Broker(int(id))} }

// Request implements kmsg.Requestor.
func (b promptBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := b.broker.Request(ctx, req)
	if err != nil && ctx.Err() == nil {
		return b.broker.Request(ctx, req)
	}
	return resp, err
}

// spareConnection returns a new connection to a broker, for requests that the broker forwards to the active controller.
// Without a quorum such a request blocks its connection for a minute, and with it all other requests of the Client to that
// broker. The caller must call release.
func (c *Client) spareConnection(b kgo.BrokerMetadata) (_ promptBroker, release func(), _ error) {
	address := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	spare, err := kgo.NewClient(append(slices.Clone(c.kafka.Opts()), kgo.SeedBrokers(address), kgo.DisableClientMetrics())...)
	if err != nil {
		return promptBroker{}, nil, err
	}
	return promptBroker{spare.SeedBrokers()[0]}, spare.Close, nil
}

// errNoBroker means that none of the brokers in the metadata responds.
var errNoBroker = errors.New("no broker responds")

// responsiveBroker returns a broker that has just responded, and the online brokers in a state without partitions. Requests
// to slower brokers end when ctx does, or after controllerTimeout.
func (c *Client) responsiveBroker(ctx context.Context) (promptBroker, *clusterState, error) {
	type result struct {
		from promptBroker
		resp *kmsg.MetadataResponse
		err  error
	}
	candidates := slices.Concat(c.kafka.DiscoveredBrokers(), c.kafka.SeedBrokers())
	results := make(chan result, len(candidates))
	var failure error
	for started, failed := 0, 0; failed < len(candidates); {
		var next <-chan time.Time
		if started < len(candidates) {
			from := promptBroker{candidates[started]}
			started, next = started+1, time.After(hedgeDelay)
			go func() {
				ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
				defer cancel()
				resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, from)
				results <- result{from, resp, err}
			}()
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.from, stateOf(r.resp), nil
			}
			failed, failure = failed+1, r.err
		case <-next:
		}
	}
	return promptBroker{}, nil, fmt.Errorf("%w: %w", errNoBroker, failure)
}

// promptly calls a function that sends requests, and limits it to promptTimeout.
func promptly[T any](ctx context.Context, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, promptTimeout)
	defer cancel()
	return f(ctx)
}
