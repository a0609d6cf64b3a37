package admin

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

func brokersOf(m *kmsg.MetadataResponse) map[int32]kgo.BrokerMetadata {
	brokers := make(map[int32]kgo.BrokerMetadata, len(m.Brokers))
	for _, b := range m.Brokers {
		brokers[b.NodeID] = kgo.BrokerMetadata{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack}
	}
	return brokers
}

func addressOf(b kgo.BrokerMetadata) string {
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}

// onlineBrokers returns the IDs of the unfenced brokers in ascending order.
func (c *Client) onlineBrokers(ctx context.Context) ([]int32, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // no topics; nil would mean all
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(brokersOf(resp))), nil
}

// checkOnline returns an error unless id is one of the online brokers.
func checkOnline(online []int32, id int32) error {
	if !slices.Contains(online, id) {
		return fmt.Errorf("node %d is not an online broker: want one of %v", id, online)
	}
	return nil
}

// eachBroker calls request for all brokers concurrently, with the index of the broker in ids, and waits for the calls.
func (c *Client) eachBroker(ids []int32, request func(i int, broker kmsg.Requestor)) {
	var requests sync.WaitGroup
	for i, id := range ids {
		requests.Go(func() { request(i, c.kafka.Broker(int(id))) })
	}
	requests.Wait()
}

const (
	propagationTimeout      = 2 * time.Second
	propagationPollInterval = 10 * time.Millisecond
)

// awaitPropagation waits until visible returns true or an error for every online broker. The controller acknowledges a change
// before the brokers have applied it, so the next command of a script could otherwise see the old state. The change is
// already committed, so a broker that is slow or unreachable delays the caller by propagationTimeout but is not an error.
func (c *Client) awaitPropagation(ctx context.Context, visible func(context.Context, kmsg.Requestor) (bool, error)) {
	limit := propagationTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/4) // the caller may have more changes to make
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	ids, _ := c.onlineBrokers(ctx)
	c.eachBroker(ids, func(_ int, broker kmsg.Requestor) {
		for delay := propagationPollInterval; ; delay *= 2 {
			if ok, err := visible(ctx, broker); ok || err != nil || backoff.Sleep(ctx, delay) != nil {
				return
			}
		}
	})
}

// awaitMetadata is awaitPropagation for a change to the named topics.
func (c *Client) awaitMetadata(ctx context.Context, names []string, visible func(*clusterState) bool) {
	if len(names) == 0 {
		return
	}
	c.awaitPropagation(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		m, err := topicMetadata(ctx, broker, names...)
		if err != nil {
			return false, err
		}
		hidden := slices.ContainsFunc(m.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.ErrorCode == kerr.TopicAuthorizationFailed.Code })
		return hidden || visible(stateOf(m)), nil
	})
}
