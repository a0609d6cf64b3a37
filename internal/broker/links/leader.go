package links

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
)

// Leader returns a fetcher's connection to another broker. It has a share of the fetchers' memory, and its responses count
// as contacts with that broker.
func (k *Links) Leader(id int32, fetcher int) replica.Leader {
	return k.monitorLeader(id, k.Buffers.Add(k.leader(id, fetcher)))
}

func (k *Links) leader(id int32, fetcher int) replica.Leader {
	client := peer.New(peer.Options{
		Dial:        k.dialBroker(id),
		Expect:      peer.Identity{ClusterID: k.ClusterID, NodeID: id},
		Verify:      k.Verify,
		Reuse:       true,
		Serves:      func([]kmsg.ApiVersionsResponseApiKey) { k.Replicas().Reached(id) },
		ClientID:    fmt.Sprintf("broker-%d-fetcher-%d", k.NodeID, fetcher),
		Timeout:     k.Config.Milliseconds("replica.socket.timeout.ms"),
		ResponseMax: k.Config.Int("replica.fetch.response.max.bytes") + k.Config.Int("socket.request.max.bytes"), // one batch may exceed the requested size
	})
	return rpc.NewLeader(client, k.NodeID, func() int16 { return k.Replicas().Image().Feature(metadata.MetadataVersion) })
}

// A monitoredLeader records each response of a partition leader as a contact with its broker, and tells the replica manager
// when a response is overdue.
type monitoredLeader struct {
	replica.Leader
	links   *Links
	id      int32
	overdue *time.Timer
}

// monitorLeader wraps leader in a monitoredLeader. Contacts are also recorded without fast failover, because they tell
// the controller that a broker without heartbeats is running.
func (k *Links) monitorLeader(id int32, leader replica.Leader) replica.Leader {
	overdue := time.AfterFunc(time.Hour, func() {
		if k.Timings.DetectsSilence {
			k.Replicas().Suspect(id)
		}
	})
	overdue.Stop()
	return monitoredLeader{leader, k, id, overdue}
}

// Fetch implements replica.Leader.
func (l monitoredLeader) Fetch(ctx context.Context, q *replica.LeaderFetch) (*replica.LeaderResponse, error) {
	l.overdue.Reset(q.MaxWait + l.links.Timings.FetchOverdue)
	resp, err := l.Leader.Fetch(ctx, q)
	late := !l.overdue.Stop()
	if err != nil {
		if ctx.Err() == nil {
			l.links.Contacts.Lose(l.id)
		}
		return nil, err
	}
	l.links.Contacts.Heard(l.id)
	if late {
		l.links.Replicas().Reached(l.id)
	}
	return resp, nil
}
