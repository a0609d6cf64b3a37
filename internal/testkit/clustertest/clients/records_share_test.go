package clients

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/gregortest"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// withQueue runs test against a cluster that creates topic t with one partition for each node.
func withQueue(t *testing.T, nodes int, test func(*recordsFixture, *gregortest.Cluster)) {
	bubble.Test(t, func(t *testing.T) {
		c := gregortest.NewCluster(t, nodes, gregortest.Set(fmt.Sprint("num.partitions=", nodes)), gregortest.Set(fmt.Sprint("default.replication.factor=", nodes)),
			gregortest.Set("offsets.topic.num.partitions=1"), gregortest.Set("share.coordinator.state.topic.num.partitions=1"))
		test(&recordsFixture{t, c.Node(1), admin.Brokers{Addresses: c.Addrs(), Dial: c.Dial}}, c)
	})
}

// work runs a member of share group g on topic t. It returns the sorted values with their delivery counts. before, if not nil,
// runs before a record counts as delivered.
func (f *recordsFixture) work(ctx context.Context, o records.ShareOptions, before func(*kgo.Record) error) (string, error) {
	o.Brokers, o.Group, o.Topics = f.brokers, "g", []string{"t"}
	if o.Ack == 0 {
		o.Ack = records.Accept
	}
	got := new(transcript)
	err := records.ConsumeShare(ctx, o, func(r *kgo.Record) error {
		if before != nil {
			if err := before(r); err != nil {
				return err
			}
		}
		got.add(fmt.Sprint(string(r.Value), records.DeliveryCount(r)))
		return nil
	})
	return strings.Join(slices.Sorted(strings.FieldsSeq(got.String())), " "), err
}

func (f *recordsFixture) wantWork(o records.ShareOptions, want string) {
	f.Helper()
	o.IdleTimeout = 3 * time.Second
	if got, err := f.work(f.Context(), o, nil); got != want || err != nil {
		f.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// More workers than share.delivery.count.limit take one record each, and each record is on its first delivery.
func TestShareCountAcquiresNoMore(t *testing.T) {
	withQueue(t, 3, func(f *recordsFixture, _ *gregortest.Cluster) {
		f.mustProduce(0, "a b c d e f")
		f.mustProduce(1, "g h")
		f.mustProduce(2, "i j")
		var all []string
		for _, count := range []int64{1, 1, 1, 1, 1, 1, 4} {
			got, err := f.work(f.Context(), records.ShareOptions{Count: count, From: &admin.Position{}}, nil)
			f.must(err)
			all = append(all, strings.Fields(got)...)
		}
		f.wantMatch("records", slices.Sorted(slices.Values(all)), `^\[a1 b1 c1 d1 e1 f1 g1 h1 i1 j1\]$`)
		f.wantWork(records.ShareOptions{}, "")
	})
}

func TestShareAcknowledgements(t *testing.T) {
	withQueue(t, 1, func(f *recordsFixture, _ *gregortest.Cluster) {
		f.mustProduce(0, "a b c d e")
		f.wantWork(records.ShareOptions{Count: 1, Ack: records.Release, From: &admin.Position{}}, "a1")
		f.wantWork(records.ShareOptions{Count: 1, Ack: records.Reject}, "a2")

		got, err := f.work(f.Context(), records.ShareOptions{}, func(r *kgo.Record) error {
			if string(r.Value) == "c" {
				return io.ErrClosedPipe
			}
			return nil
		})
		if got != "b1" || !errors.Is(err, io.ErrClosedPipe) {
			f.Errorf("closed pipe: got %q, %v", got, err)
		}

		ctx, interrupt := context.WithCancel(f.Context())
		got, err = f.work(ctx, records.ShareOptions{}, func(r *kgo.Record) error {
			if string(r.Value) == "d" {
				interrupt()
				<-f.Context().Done() // the output stays blocked
			}
			return f.Context().Err()
		})
		if got != "c2" || err != nil {
			f.Errorf("interrupt: got %q, %v", got, err)
		}
		f.wantWork(records.ShareOptions{}, "d3 e3")
	})
}

// A released record is the next one that the broker delivers, so a member that kept fetching would get the whole queue archived.
func TestShareReleaseCostsOneDelivery(t *testing.T) {
	for _, count := range []int64{0, 100} {
		withQueue(t, 3, func(f *recordsFixture, _ *gregortest.Cluster) {
			f.mustProduce(0, "a b")
			f.mustProduce(1, "c")
			ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
			defer cancel()
			got, err := f.work(ctx, records.ShareOptions{Count: count, Ack: records.Release, From: &admin.Position{}}, nil)
			if got != "a1 b1 c1" || err != nil || ctx.Err() != nil {
				f.Errorf("count %d: got %q, %v and %v, want each record once and an exit", count, got, err, ctx.Err())
			}
			f.wantWork(records.ShareOptions{}, "a2 b2 c2")
		})
	}
}

func TestShareRenewsLocksWhileOutputBlocks(t *testing.T) {
	withQueue(t, 1, func(f *recordsFixture, _ *gregortest.Cluster) {
		f.mustProduce(0, "a b")
		o := records.ShareOptions{From: &admin.Position{}, IdleTimeout: 3 * time.Second}
		got, err := f.work(f.Context(), o, func(*kgo.Record) error { time.Sleep(35 * time.Second); return nil })
		if got != "a1 b1" || err != nil {
			f.Errorf("got %q, %v", got, err)
		}
	})
}

func TestShareFollowsLeaders(t *testing.T) {
	withQueue(t, 3, func(f *recordsFixture, c *gregortest.Cluster) {
		f.mustProduce(0, "a")
		done := make(chan string)
		go func() {
			got, err := f.work(f.Context(), records.ShareOptions{Count: 4, From: &admin.Position{}, IdleTimeout: time.Minute}, nil)
			done <- fmt.Sprint(got, " ", err)
		}()
		time.Sleep(5 * time.Second)
		c.Node(2).Stop()
		for p, value := range []string{"b", "c", "d"} {
			f.mustProduce(int32(p), value)
		}
		f.wantMatch("records", <-done, "^a1 b1 c1 d1 <nil>$")
	})
}

// An idle timeout is a success only if the leaders have reported that they have no records.
func TestShareIdleTimeout(t *testing.T) {
	withQueue(t, 1, func(f *recordsFixture, _ *gregortest.Cluster) {
		f.mustProduce(0, "a")
		got, err := f.work(f.Context(), records.ShareOptions{From: &admin.Position{}, IdleTimeout: time.Millisecond}, nil)
		f.wantMatch("short timeout", fmt.Sprint(got, " ", err), "^a1 <nil>$")

		done := make(chan error)
		go func() {
			_, err := f.work(f.Context(), records.ShareOptions{IdleTimeout: 10 * time.Second}, nil)
			done <- err
		}()
		time.Sleep(5 * time.Second)
		f.node.Kill()
		f.wantMatch("no broker", <-done, "timed out after 10s while waiting for a response")
	})
}
