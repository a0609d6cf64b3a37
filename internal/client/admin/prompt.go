package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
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
func (c *Client) spareConnection(address string) (_ promptBroker, release func(), _ error) {
	spare, err := kgo.NewClient(append(slices.Clone(c.kafka.Opts()), kgo.SeedBrokers(address), kgo.DisableClientMetrics())...)
	if err != nil {
		return promptBroker{}, nil, err
	}
	return promptBroker{spare.SeedBrokers()[0]}, spare.Close, nil
}

// errNoBroker means that none of the brokers in the metadata responds.
var errNoBroker = errors.New("no broker responds")

// responsiveBroker returns a broker that has just responded, and the online brokers in a state without partitions. It waits
// for at most surveyTimeout.
func (c *Client) responsiveBroker(ctx context.Context) (promptBroker, *clusterState, error) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	seeds := c.kafka.SeedBrokers() // the first one has responded to Connect
	candidates := slices.Concat(seeds[:1], c.kafka.DiscoveredBrokers(), seeds[1:])
	resp, i, err := firstSuccess(ctx, cancel, len(candidates), hedgeDelay, func(i int) (*kmsg.MetadataResponse, error) {
		return ping(ctx, promptBroker{candidates[i]})
	})
	if Unauthenticated(err) {
		return promptBroker{}, nil, fmt.Errorf("a broker %s: %w", credentialsRejected, err)
	}
	if err != nil {
		return promptBroker{}, nil, fmt.Errorf("%w: %w", errNoBroker, err)
	}
	return promptBroker{candidates[i]}, stateOf(resp), nil
}

// ping sends the smallest request that needs no permission: Metadata without topics.
func ping(ctx context.Context, to kmsg.Requestor) (*kmsg.MetadataResponse, error) {
	return (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, to)
}

// firstSuccess calls try for the indexes below n, and returns the first result without an error, or else the last error. It
// starts the next call when one has failed or delay has passed. It calls done once all started calls have returned, which
// can be after it has returned itself: canceling a slower request would close its connection under other requests.
func firstSuccess[T any](ctx context.Context, done func(), n int, delay time.Duration, try func(i int) (T, error)) (_ T, index int, _ error) {
	type result struct {
		value T
		index int
		err   error
	}
	var calls sync.WaitGroup
	defer func() {
		go func() {
			calls.Wait()
			done()
		}()
	}()
	results, last := make(chan result, n), result{err: errNoBroker}
	for started, failed := 0, 0; failed < n; {
		var next <-chan time.Time
		if i := started; i < n {
			started, next = started+1, time.After(delay)
			calls.Go(func() {
				value, err := try(i)
				results <- result{value, i, err}
			})
		}
		select {
		case last = <-results:
			if last.err == nil {
				return last.value, last.index, nil
			}
			failed++
		case <-next:
		case <-ctx.Done(): // franz-go ignores the context while it sets up a connection
			return last.value, -1, ctx.Err()
		}
	}
	return last.value, -1, last.err
}

// promptly calls a function that sends requests, and limits it to promptTimeout.
func promptly[T any](ctx context.Context, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, promptTimeout)
	defer cancel()
	return f(ctx)
}
