package create

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/source"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A connectedRun is a backup of one broker on virtual time. It has read the metadata, which has the empty partition t-0.
type connectedRun struct {
	*run
	t      *testing.T
	p      *partition
	client *kgo.Client // a transactional producer
	down   atomic.Bool // the requests of the backup fail
}

// A failingConn cannot send while down is set.
type failingConn struct {
	net.Conn
	down *atomic.Bool
}

func (c failingConn) Write(b []byte) (int, error) {
	if c.down.Load() {
		return 0, errors.New("the network is down")
	}
	return c.Conn.Write(b)
}

func withConnectedRun(t *testing.T, name string, test func(*testing.T, *connectedRun)) {
	t.Run(name, func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			c := gregortest.NewCluster(t, 1, gregortest.Set("transaction.state.log.num.partitions=1"))
			client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial), kgo.TransactionalID("id"))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			r := &connectedRun{run: &run{Patience: time.Minute}, t: t, p: &partition{id: topic.Partition{Topic: "t"}}, client: client}
			r.Cluster = source.New(source.Options{Bootstrap: c.Addrs(), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				nc, err := c.Dial(ctx, network, address)
				if err != nil {
					return nil, err
				}
				return failingConn{nc, &r.down}, nil
			}})
			defer r.Cluster.Close()
			r.must(kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "t"))
			time.Sleep(time.Second)
			r.must(r.refresh(t.Context()))
			test(t, r)
		})
	})
}

func (r *connectedRun) must(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *connectedRun) disconnectFor(d time.Duration) {
	r.down.Store(true)
	time.AfterFunc(d, func() { r.down.Store(false) })
}

func TestTailHasCommittedAndOpenTransactions(t *testing.T) {
	withConnectedRun(t, "four polls", func(t *testing.T, r *connectedRun) {
		begin := func() {
			r.must(nil, r.client.BeginTransaction())
			r.must(r.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).First())
		}
		for _, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} { // at the offsets 1, 3, 5 and 7
			begin()
			r.must(nil, r.client.EndTransaction(t.Context(), outcome))
		}
		begin()
		o := &observation{count: 4, ends: map[*partition][]int64{r.p: {3, 6, 7, 9}}}
		tails, err := r.readTails(t.Context(), o, offsets{r.p: 0}, nil)
		r.must(nil, err)
		var got []string
		for _, f := range tails[r.p].Fragments {
			got = append(got, fmt.Sprintf("marker=%d polls=%d..%d", f.Marker, f.Earliest, f.Latest))
		}
		wantPrinted(t, got, "[marker=3 polls=-1..1 marker=7 polls=1..3 marker=-1 polls=2..4]")
		wantPrinted(t, tails[r.p].End, "7")
	})
}

func TestOffsetsAreRetriedUnlessTheTopicIsDeleted(t *testing.T) {
	f := func(name string, prepare func(*connectedRun), want error) {
		withConnectedRun(t, name, func(t *testing.T, r *connectedRun) {
			prepare(r)
			began := time.Now()
			ends, err := r.offsets(t.Context(), []*partition{r.p}, source.HighWatermark)
			r.must(nil, err)
			if _, found := ends[r.p]; found != (want == nil) || r.p.err != want || time.Since(began) >= r.Patience {
				t.Errorf("got %d offsets and the error %v after %v, want %v before %v", len(ends), r.p.err, time.Since(began), want, r.Patience)
			}
		})
	}
	f("short outage", func(r *connectedRun) { r.disconnectFor(time.Second) }, nil)
	f("stale metadata", func(r *connectedRun) { delete(r.metadata.Topics, "t") }, nil)
	f("deleted", func(r *connectedRun) { r.p.id.Topic = "gone" }, errDeleted)
}

func TestConfigsAreRetried(t *testing.T) {
	for outage, want := range map[time.Duration]string{time.Second: "delete", time.Hour: ""} {
		withConnectedRun(t, outage.String(), func(t *testing.T, r *connectedRun) {
			r.disconnectFor(outage)
			c := r.readConfigs(t.Context(), []string{"t"})["t"]
			if got := c.Values["cleanup.policy"]; got != want || (c.Err != nil) != (want == "") {
				t.Errorf("got the cleanup policy %q and the error %v, want %q", got, c.Err, want)
			}
		})
	}
}

func TestIncompleteRestoresAreFound(t *testing.T) {
	withConnectedRun(t, "two restores", func(t *testing.T, r *connectedRun) {
		for _, name := range []string{"u", "v"} {
			body, err := json.Marshal(mirroring.Request{
				Action: mirroring.Create, Name: name, Execute: true, Definition: &mirroring.Definition{Backup: "of-" + name},
				Restored: []mirroring.RestoredTopic{{Name: name, Epochs: []int32{0}}},
			})
			r.must(nil, err)
			req := kmsg.NewPtrDescribeClusterRequest()
			req.UnknownTags.Set(extension.MirrorTag, body)
			r.must(req.RequestWith(t.Context(), r.client))
		}
		time.Sleep(time.Second)
		names := []string{"t", "u"}
		wantPrinted(t, r.findRestoring(t.Context(), names), `map[u:its restore from backup "of-u" is not complete; see gregor mirror describe u]`)
		wantPrinted(t, r.notes, "[]")

		r.disconnectFor(time.Hour)
		wantPrinted(t, r.findRestoring(t.Context(), names), "map[]")
		wantMention(t, fmt.Sprint(r.notes), "cannot check for topics whose restore is not complete")
	})
}
