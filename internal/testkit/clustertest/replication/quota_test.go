package replication

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/net/peer"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The mutation quota has one token bucket, on the controller, whichever broker receives the request. That broker
// throttles its client, but the controller does not throttle the broker.
func TestMutationQuotaOfCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		dial := func(addr string) *peer.Client {
			p := peer.New(peer.Options{ClientID: "c", Dial: func(ctx context.Context) (net.Conn, error) { return c.Dial(ctx, "tcp", addr) }})
			t.Cleanup(p.Close)
			return p
		}
		send := func(p *peer.Client, req kmsg.Request) kmsg.Response {
			resp, err := p.Request(t.Context(), req, req.MaxVersion())
			if err != nil {
				t.Fatal(err)
			}
			return resp
		}
		send(dial(cluster.Addr(1)), &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "controller_mutation_rate", Value: 1}},
		}}})
		var began time.Time
		f := func(p *peer.Client, want error, throttle, at time.Duration) {
			t.Helper()
			resp := send(p, &kmsg.CreateTopicsRequest{
				ValidateOnly: true, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 31, ReplicationFactor: 1}},
			}).(*kmsg.CreateTopicsResponse)
			got := fmt.Sprint(kerr.ErrorForCode(resp.Topics[0].ErrorCode), resp.ThrottleMillis, time.Since(began))
			if want := fmt.Sprint(want, throttle.Milliseconds(), at); got != want {
				t.Errorf("got error, throttle and time %s, want %s", got, want)
			}
		}
		for i, addr := range c.Addrs() {
			time.Sleep(time.Minute)
			began = time.Now()
			p := dial(addr)
			f(dial(c.Addrs()[(i+1)%3]), nil, 0, 0)
			f(p, kerr.ThrottlingQuotaExceeded, 20*time.Second, 0)
			f(dial(addr), kerr.ThrottlingQuotaExceeded, 20*time.Second, 0)
			f(p, nil, 0, 20*time.Second)
		}
	})
}
